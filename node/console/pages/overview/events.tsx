import type { VNode } from "preact";
import type { ClusterEvent } from "../../../contract/cluster/events.ts";
import type { ClusterStatus } from "../../../contract/cluster/status.ts";
import { Panel } from "../../parts/layout.tsx";
import { linkWith, parameter } from "../../route.ts";
import { Ago, Time } from "../../shared/time.tsx";
import { visible } from "../../text/bytes.ts";
import { counted, size, whole } from "../../text/numbers.ts";
import { duration } from "../../text/times.ts";
import { membersOf, presentDetails } from "./members.ts";

const SHOWN = 8;
const ALARMING: readonly ClusterEvent["type"][] = ["stoppedResponding", "leaderLost", "alarmRaised"];

function textOf(event: ClusterEvent): string {
  const { type, member = "", seenBy, revision = 0, by = "", bytes = 0, durationMs = 0, reason = "" } = event;
  const texts: Record<typeof type, string> = {
    memberStarted: `${member} started`,
    stoppedResponding: `${member} stopped responding`,
    beganResponding: `${member} responds again`,
    leaderChanged: `${member} became the leader`,
    leaderLost: `${seenBy} lost its leader`,
    memberAdded: `${member} was added`,
    memberPromoted: `${member} got a vote`,
    memberRemoved: `${member} was removed`,
    alarmRaised: `The storage of ${member} became full`,
    alarmCleared: `${member} has room again`,
    compacted: `History before revision ${whole(revision)} was compacted`,
    backupRead: `${by} read a full backup from ${member}: ${size(bytes)} in ${duration(durationMs)}`,
    configurationReloaded: `${member} reloaded its configuration`,
    configurationRejected: `${member} rejected its configuration: ${reason}`,
    certificateReloaded: `${member} loaded a new certificate`,
    diskSlow: `The disk of ${member} became slow`,
    diskRecovered: `The disk of ${member} is fast again, after ${duration(durationMs)}`,
    overloaded: `${member} became overloaded`,
    overloadEnded: `${member} keeps up again, after ${duration(durationMs)}`,
  };
  // A newer member may know events that this page does not.
  return visible(type in texts ? texts[type] : `${type} ${member}`);
}

export function Events({ events }: { events: readonly ClusterEvent[] }): VNode {
  const isAll = parameter("events") === "all";
  const more = (
    <a href={linkWith({ events: isAll ? "" : "all" })}>{isAll ? "Show fewer" : `Show all ${events.length}`}</a>
  );
  return (
    <Panel title="Recent events" actions={events.length > SHOWN ? more : undefined}>
      <ul class="overview-events">
        {events
          .slice(isAll ? 0 : -SHOWN)
          .reverse()
          .map((event, at) => (
            <li key={at}>
              <Time ms={event.atMs} />
              {ALARMING.includes(event.type) ? <b>{textOf(event)}</b> : <span>{textOf(event)}</span>}
            </li>
          ))}
      </ul>
    </Panel>
  );
}

export function ComingUp({ status }: { status: ClusterStatus }): VNode {
  const dates = membersOf(status).flatMap(({ name, fullInMs, details }) => [
    ...(fullInMs === undefined
      ? []
      : [{ atMs: status.atMs + fullInMs, text: `${name} is full, if its data keeps growing` }]),
    ...(details?.certificates ?? []).map(({ use, notAfterMs }) => ({
      atMs: notAfterMs,
      text: `The certificate of ${name} for ${use} expires`,
    })),
  ]);
  const { mode = "off", retentionMs = 0, revisions = 0 } = presentDetails(status)[0]?.autoCompaction ?? {};
  const kept = mode === "periodic" ? duration(retentionMs) : counted(revisions, "revision");
  return (
    <Panel title="Coming up">
      <ul class="overview-events">
        {dates
          .sort((a, b) => a.atMs - b.atMs)
          .slice(0, 3)
          .map(({ atMs, text }) => (
            <li key={text}>
              <Ago ms={atMs} />
              <span>{text}</span>
            </li>
          ))}
        <li>
          <span class="quiet">ongoing</span>
          <span>
            {mode === "off" ? "History grows until somebody compacts it." : `History older than ${kept} is compacted.`}{" "}
            <a href="#/settings?find=compaction">Settings</a>
          </span>
        </li>
      </ul>
    </Panel>
  );
}

/** Lease components that both tabs use. */
import { computed } from "@preact/signals";
import type { VNode } from "preact";
import type { KeyName } from "../../../contract/rest.ts";
import type { LeaseState } from "../../../contract/rest-inspection.ts";
import { status } from "../../cluster/link.ts";
import { State } from "../../../../common/console/parts/state.tsx";
import { Ago } from "../../../../common/console/time.tsx";
import { keyLink, link } from "../../../../common/console/text/address.ts";
import { formatKey } from "../../../../common/console/text/bytes.ts";
import { formatInteger } from "../../../../common/console/text/numbers.ts";
import { bytesOf } from "./queues.ts";
import { renewerText, leaseStatusOf, timeLeft } from "./reasons.ts";

export const hasLeader = computed(() => status.value?.leaderId !== "");

export function LeaseStatusLabel({ lease, joinedMs }: { lease: LeaseState; joinedMs?: number | undefined }): VNode {
  const left = timeLeft(lease);
  switch (leaseStatusOf(lease, hasLeader.value, joinedMs)) {
    case "frozen":
      return <State tone="idle">{left} left, paused</State>;
    case "overdue":
      return <State tone="warn">not renewed, expires in {left}</State>;
    case "fresh":
      return <State tone="good">{left} left</State>;
    case "renewed":
      return (
        <State tone="good">
          <span>
            renewed <Ago ms={lease.renewedMs} />
          </span>
        </State>
      );
  }
}

/** Members cannot distinguish a grant from a renewal after the fact. */
export function Renewal({ lease: { renewer, renewedMs } }: { lease: LeaseState }): VNode {
  return (
    <>
      <Ago ms={renewer?.timeMs ?? renewedMs} />
      {renewer === undefined ? " by an unknown client" : ` ${renewerText(renewer)}`}
    </>
  );
}

export function LeaseLink({ id }: { id: string }): VNode {
  return (
    <a class="mono" href={link("locks", "leases", { id })}>
      {id}
    </a>
  );
}

/** @param count - the total number of keys attached to the lease */
export function LeaseKeys({ keys, count }: { keys: readonly KeyName[]; count: number }): VNode {
  if (count === 0) return <span class="muted">none</span>;
  return (
    <ul class="locks-keys" aria-label="Attached keys">
      {keys.map(({ key }) => (
        <li key={key}>
          <a class="mono" href={keyLink(bytesOf(key))}>
            {formatKey(bytesOf(key))}
          </a>
        </li>
      ))}
      {count > keys.length && <li class="muted">and {formatInteger(count - keys.length)} more</li>}
    </ul>
  );
}

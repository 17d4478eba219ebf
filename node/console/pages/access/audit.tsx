import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { pause } from "../../../client/store/timers.ts";
import type { AuditPage } from "../../../contract/audit.ts";
import type { About } from "../../../contract/console.ts";
import { call } from "../../cluster/api.ts";
import { concord, kubectl } from "../../cluster/commands.ts";
import { useLoad } from "../../cluster/load.ts";
import { may } from "../../cluster/may.ts";
import { status } from "../../cluster/link.ts";
import { Command } from "../../parts/command.tsx";
import { Empty, Panel } from "../../parts/layout.tsx";
import { Note, State, type Tone } from "../../parts/state.tsx";
import { type Column, Table } from "../../parts/table.tsx";
import { parameter } from "../../route.ts";
import { Loading } from "../../shared/loading.tsx";
import { Time } from "../../shared/time.tsx";
import { link } from "../../text/address.ts";
import { typedKey, visible, visibleLines } from "../../text/bytes.ts";
import { counted } from "../../text/numbers.ts";
import { shellWord } from "../../text/shell.ts";
import { AuditFilters, FILTERS, timeParameter } from "./audit-filters.tsx";
import { Denial, type KnownKey, Subjects } from "./audit-line.tsx";
import { type Filter, isComplete, type Line, NEW_SEARCH, type Search, searchOn } from "./audit-search.ts";
import { Name } from "./grants.tsx";
import { linkTo, TYPING_MS } from "./objects.ts";

/** A page has about 512 KiB. */
const STEP = { lines: 50, pages: 8 };
const RECENTLY_DENIED = { lines: 3, pages: 1 };
/** The console itself asks without credentials whether it needs any. That refusal is no news. */
const DENIED: Filter = {
  outcome: "denied",
  except: ({ operation, code }) => operation === "status" && code === "CONCORD_CREDENTIALS_MISSING",
};
const TONES: Readonly<Record<string, Tone>> = { ok: "good", denied: "bad" };

const memberName = (): string => visible(status.value?.memberName ?? "");

function search(earlier: Search, filter: Filter, atMost: typeof STEP, signal: AbortSignal): Promise<Search> {
  const text = (ms: number | undefined): string => (ms === undefined ? "" : String(Math.max(0, ms)));
  const query = { backward: "true", sinceMs: text(filter.sinceMs), untilMs: text(filter.untilMs) };
  return searchOn(earlier, filter, atMost, (cursor) =>
    call<AuditPage>("GET", "admin/v1/audit", { query: { ...query, cursor }, signal }),
  );
}

async function knownKey(text: string): Promise<KnownKey | undefined> {
  if (text === "") return undefined;
  if (!isSecureContext) return { text, hash: undefined };
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", typedKey(text) as Uint8Array<ArrayBuffer>));
  return { text, hash: Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("") };
}

export function Audit(): VNode {
  const denied = useLoad((signal) => search(NEW_SEARCH, DENIED, RECENTLY_DENIED, signal), []);
  // Asked anew: by default the log begins when auth is switched on, which may be after this page was loaded.
  const features = useLoad((signal) => call<About>("GET", "console/about.json", { signal }), []).data?.features;
  if (denied.error?.code === "CONCORD_NOT_FOUND") {
    const logs = kubectl(() => `logs ${shellWord(`${status.value?.memberName ?? ""}-0`)}`) ?? "cat member.log";
    return (
      <Empty title={`Member ${memberName()} keeps no audit log to show`}>
        <p>
          Its lines go to standard output. Search them where they are collected, or start the members with{" "}
          <code>--audit-sink=file</code>.
        </p>
        <Command text={`${logs} | concord audit query -`} />
      </Empty>
    );
  }
  const lines = denied.data?.found ?? [];
  return (
    <>
      {features?.includes("audit") === false && (
        <Note>
          <span>
            <b>Member {memberName()} records nothing now.</b> By default the log runs while auth is on or observed. To
            have it always, start the members with <code>--audit=access</code>.
          </span>
        </Note>
      )}
      {lines.length > 0 && (
        <Panel
          title="Recently denied"
          actions={
            <a class="small" href={link("access", "audit", { outcome: "denied" })}>
              Show all denied
            </a>
          }
        >
          <ul class="access-denials">
            {lines.map((line) => (
              <li key={line.hash}>
                <Time ms={Date.parse(line.time)} />
                <span>
                  <Denial line={line} />
                  {line.user !== undefined && line.event !== "login" && may("access") && (
                    <>
                      {" "}
                      · <a href={linkTo("user", line.user)}>Show its permissions</a>
                    </>
                  )}
                </span>
              </li>
            ))}
          </ul>
        </Panel>
      )}
      <Log onRefresh={denied.reload} />
    </>
  );
}

function Log({ onRefresh }: { onRefresh: () => void }): VNode {
  const inputs = FILTERS.map(parameter);
  /** Where the next load begins. */
  const next = useMemo(() => ({ from: NEW_SEARCH }), inputs);
  const loaded = useLoad(async (signal) => {
    const [user = "", event = "", outcome = "", revision = "", key = ""] = inputs;
    if (next.from === NEW_SEARCH && user + revision + key !== "") await pause(TYPING_MS, signal);
    const known = await knownKey(key);
    const filter = {
      ...{ user, event, outcome, revision },
      key: known === undefined ? [] : [known.text, known.hash ?? known.text],
      sinceMs: timeParameter("since"),
      untilMs: timeParameter("until"),
    };
    return { ...(await search(next.from, filter, STEP, signal)), known };
  }, inputs);
  const searchFrom = (from: Search): void => {
    next.from = from;
    loaded.reload();
  };
  const refresh = (): void => {
    searchFrom(NEW_SEARCH);
    onRefresh();
  };
  return (
    <Panel
      title="Audit log"
      detail={`Of member ${memberName()}, newest first`}
      actions={
        <>
          {inputs.some((each) => each !== "") && (
            <a class="button" href={link("access", "audit")}>
              Clear filters
            </a>
          )}
          <button onClick={refresh}>Refresh</button>
        </>
      }
    >
      <AuditFilters />
      <Loading loaded={loaded} what="the audit log">
        {(data) => (
          <>
            {data.found.length > 0 && <Lines lines={data.found} known={data.known} />}
            <footer class="stack tight">
              <div class="row wrap">
                <Progress search={data} />
                {!isComplete(data) && (
                  <button class="end" onClick={() => searchFrom(data)}>
                    Search older lines
                  </button>
                )}
              </div>
              <p class="quiet small">
                Each member records the requests that came to it, and writes only with <code>--audit=writes</code>. To
                search all members:
              </p>
              <Command text={concord("audit query --since 1h")} />
            </footer>
          </>
        )}
      </Loading>
    </Panel>
  );
}

function Progress({ search: done }: { search: Search }): VNode {
  const { found, searched, reached, damaged } = done;
  const isRange = (timeParameter("since") ?? timeParameter("until")) !== undefined;
  return (
    <p role="status" aria-label="Searched">
      <b>
        Found {found.length > 0 ? counted(found.length, "line") : "nothing"}
        {!isComplete(done) && " so far"}.
      </b>{" "}
      Searched {counted(searched, "line")}
      {reached && (
        <>
          , back to <Time ms={Date.parse(reached.time)} />
        </>
      )}
      {isComplete(done) ? `: all that this member has${isRange ? " of that time" : ""}.` : ". There are older ones."}
      {damaged > 0 && ` Passed over ${counted(damaged, "damaged line")}.`}
    </p>
  );
}

function Lines({ lines, known }: { lines: readonly Line[]; known: KnownKey | undefined }): VNode {
  const [open, setOpen] = useState<Line | undefined>(undefined);
  const columns: Column<Line>[] = [
    { name: "Time", cell: ({ time }) => <Time ms={Date.parse(time)} /> },
    {
      name: "User",
      cell: ({ user, certificate }) =>
        user === undefined ? certificate && visible(certificate) : <Name kind="user" name={user} />,
    },
    { name: "Event", cell: ({ event }) => event },
    {
      name: "What",
      cell: (line) => (
        <>
          {line.target?.changes === undefined && line.operation}
          <Subjects line={line} known={known} />
        </>
      ),
    },
    { name: "Outcome", cell: ({ outcome }) => outcome && <State tone={TONES[outcome] ?? "warn"}>{outcome}</State> },
    { name: "Revision", kind: "number", cell: ({ revision }) => revision },
    { name: "From", cell: ({ from }) => from && visible(from) },
    {
      name: "Actions",
      kind: "actions",
      cell: (line) => (
        <button aria-expanded={line === open} onClick={() => setOpen(line === open ? undefined : line)}>
          Details
        </button>
      ),
    },
  ];
  const details = (line: Line): VNode | false =>
    line === open && <pre class="access-json">{visibleLines(JSON.stringify(line, null, 2))}</pre>;
  return <Table label="Audit log" columns={columns} rows={lines} idOf={({ hash }) => hash} details={details} />;
}

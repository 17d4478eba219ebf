import type { VNode } from "preact";
import { Loading } from "../../../../common/console/loading.tsx";
import { Empty, Page } from "../../../../common/console/parts/layout.tsx";
import { State } from "../../../../common/console/parts/state.tsx";
import { type Column, Table } from "../../../../common/console/parts/table.tsx";
import { PrefixField } from "../../../../common/console/prefix-field.tsx";
import { LOCAL, useLoad } from "../../../../common/console/requests/load.ts";
import { parameter } from "../../../../common/console/route.ts";
import { link } from "../../../../common/console/text/address.ts";
import { visible } from "../../../../common/console/text/bytes.ts";
import { findQueues, type FoundQueues, JOB_STATES } from "../../../client/store/queue-inspection.ts";
import { store } from "../../cluster/session.ts";
import { countText, Jobs, STATE_NAMES } from "./jobs.tsx";

/** A search reads up to a few hundred folders, so it is repeated less often than other views. */
const EVERY_MS = 10_000;

const COLUMNS: readonly Column<FoundQueues["queues"][number]>[] = [
  {
    name: "Queue",
    cell: ({ prefix, failed }) => (
      <a class="mono" href={link("queues", "", { queue: prefix, state: failed > 0 ? "failed" : undefined })}>
        {visible(prefix)}
      </a>
    ),
  },
  ...JOB_STATES.map((state): (typeof COLUMNS)[number] => ({
    name: STATE_NAMES[state],
    kind: "number",
    cell: (counts) =>
      state === "failed" && counts.failed > 0 ? (
        <State tone="bad">{countText(counts.failed)}</State>
      ) : (
        countText(counts[state])
      ),
  })),
];

export default function QueuesPage(): VNode {
  const queue = parameter("queue");
  if (queue === "") return <Queues prefix={parameter("prefix")} />;
  return (
    <Page
      title="Work queues"
      actions={
        <a class="button" href={link("queues")}>
          All queues
        </a>
      }
    >
      <Jobs key={queue} name={queue} />
    </Page>
  );
}

function Queues({ prefix }: { prefix: string }): VNode {
  const loaded = useLoad((signal) => findQueues(store(), prefix, { ...LOCAL, signal }), [prefix], EVERY_MS);
  return (
    <Page title="Work queues" actions={<PrefixField label="Prefix begins with" />}>
      <Loading loaded={loaded} what="the queues">
        {({ queues, isComplete }) => (
          <div class="panel">
            {queues.length > 0 ? (
              <Table label="Queues" columns={COLUMNS} rows={queues} idOf={(row) => row.prefix} />
            ) : (
              <Empty title="No queues found">
                <p>
                  A queue appears here while it has jobs that you may read. Add one with{" "}
                  <code>store.queue("emails/").add(value)</code>.
                </p>
              </Empty>
            )}
            {!isComplete && (
              <footer class="muted small">
                Not all folders were searched. If a queue is missing, enter its prefix.
              </footer>
            )}
          </div>
        )}
      </Loading>
    </Page>
  );
}

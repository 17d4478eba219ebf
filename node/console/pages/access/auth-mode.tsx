import type { VNode } from "preact";
import type { Observation } from "../../../contract/access.ts";
import { call } from "../../cluster/api.ts";
import { concord, kubectl } from "../../cluster/commands.ts";
import { useLoad } from "../../cluster/load.ts";
import { may } from "../../cluster/may.ts";
import { status } from "../../cluster/link.ts";
import { Command } from "../../parts/command.tsx";
import { Panel } from "../../parts/layout.tsx";
import { type Column, Table } from "../../parts/table.tsx";
import { Loading } from "../../shared/loading.tsx";
import { Ago } from "../../shared/time.tsx";
import { visible } from "../../text/bytes.ts";
import { whole } from "../../text/numbers.ts";
import { Name } from "./grants.tsx";

const OBSERVATIONS_MS = 5000;

const COLUMNS: readonly Column<Observation>[] = [
  { name: "User", cell: ({ user }) => (user === "" ? "without credentials" : <Name kind="user" name={user} />) },
  { name: "From", cell: ({ address }) => visible(address) },
  { name: "Would be refused", cell: ({ operation }) => visible(operation) },
  { name: "Requests", kind: "number", cell: ({ count }) => whole(count) },
  { name: "Last", cell: ({ lastAt }) => <Ago ms={Date.parse(lastAt)} /> },
];

function switchTo(mode: "Observe" | "On", verb: string): VNode {
  const patch = `--type=merge --patch='{"spec":{"access":{"mode":"${mode}"}}}'`;
  return <Command text={kubectl((name) => `patch concordcluster ${name} ${patch}`) ?? concord(`auth ${verb}`)} />;
}

/** While auth is not on. */
export function AuthMode({ mode }: { mode: "off" | "observe" }): VNode {
  const isOff = mode === "off";
  return (
    <Panel
      title={isOff ? "Auth is off" : "Auth is only observed"}
      detail="Everybody who can connect may read and write all keys"
    >
      <div class="stack tight pad">
        {isOff && <p>Create root and a user for each application. Then let the members note what they would refuse:</p>}
        {isOff && switchTo("Observe", "observe")}
        <p>When no member notes anything new, turn auth on:</p>
        {switchTo("On", "enable")}
        {!may("access") && (
          <p class="quiet">
            Until then, managing users needs the member's own machine or an administrator's certificate.
          </p>
        )}
      </div>
      {!isOff && may("access") && <Observations />}
    </Panel>
  );
}

function Observations(): VNode {
  const loaded = useLoad(
    (signal) => call<{ observations: Observation[] }>("GET", "admin/v1/auth/observations", { signal }),
    [],
    OBSERVATIONS_MS,
  );
  return (
    <Loading loaded={loaded} what="the observations">
      {({ observations }) => (
        <div class="access-observations">
          <p class="quiet small">
            Since it started, member {visible(status.value?.memberName ?? "")} would have refused{" "}
            {observations.length === 0 ? "nothing" : "these"}. Each member has its own list.
          </p>
          {observations.length > 0 && (
            <Table
              label="Observations"
              columns={COLUMNS}
              rows={observations}
              idOf={({ user, address, operation }) => JSON.stringify([user, address, operation])}
            />
          )}
        </div>
      )}
    </Loading>
  );
}

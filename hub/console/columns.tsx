import type { VNode } from "preact";
import { Note, State } from "../../node/console/parts/state.tsx";
import type { Column } from "../../node/console/parts/table.tsx";
import { linkWith } from "../../node/console/route.ts";
import { Time } from "../../node/console/shared/time.tsx";
import { visible } from "../../node/console/text/bytes.ts";
import { whole } from "../../node/console/text/numbers.ts";
import type { AccountInfo, EndpointInfo } from "../delivery/schema.ts";
import type { Message } from "../history/schema.ts";
import { chatLink } from "./conversations.tsx";
import { summary } from "./message.tsx";

const STATES = {
  active: ["good", "Active"],
  paused: ["warn", "Paused"],
  attention: ["bad", "Needs attention"],
  disabled: ["bad", "Disabled"],
} as const;

/** Adds the columns that accounts and endpoints have in common. */
export function healthColumns<Row extends AccountInfo | EndpointInfo>(own: {
  columns: Column<Row>[];
  failed: (row: Row) => string;
  edit?: (row: Row) => void;
  remove: (name: string) => void;
}): Column<Row>[] {
  const actions = (row: Row): VNode => (
    <>
      {own.edit && <button aria-label={`Change ${row.name}`} onClick={() => own.edit?.(row)} children="Change …" />}
      <button aria-label={`Remove ${row.name}`} onClick={() => own.remove(row.name)} children="Remove …" />
    </>
  );
  return [
    { name: "Name", cell: ({ name }) => <b>{visible(name)}</b> },
    { name: "State", cell: ({ state }) => <State tone={STATES[state][0]}>{STATES[state][1]}</State> },
    ...own.columns,
    { name: "Waiting", kind: "number", cell: ({ waiting }) => whole(waiting) },
    { name: "Failures", cell: (row) => <a href={linkWith({ failed: row.name })}>{own.failed(row)}</a> },
    { name: "Actions", kind: "actions", cell: (row) => (row.managed ? <i>Set in --config-file</i> : actions(row)) },
  ];
}

export function problemOf({ problem }: AccountInfo | EndpointInfo): VNode | undefined {
  return problem === undefined ? undefined : <Note tone="warn">{visible(problem)}</Note>;
}

export function failureColumns<Row>(messageOf: (row: Row) => Message): Column<Row>[] {
  const person = ({ person, conversation }: Message): VNode => (
    <a href={chatLink(person, conversation)}>{visible(person)}</a>
  );
  return [
    { name: "Person", cell: (row) => person(messageOf(row)) },
    { name: "Time", cell: (row) => <Time ms={Date.parse(messageOf(row).time)} /> },
    { name: "Message", cell: (row) => <bdi class="excerpt">{summary(messageOf(row))}</bdi> },
  ];
}

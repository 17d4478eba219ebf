import { isoTime } from "../../../../common/text/iso-time.ts";
import { hasContent, messageOf, type Row } from "../row.ts";
import type { Message, VersionSwitch } from "../schema.ts";
import { type Details, type DetailsRecord, type StoredBranch, withoutBranch } from "./details.ts";

// Derives the changes to rows from the one record that switches a conversation's version (ADR 72).

/** Hides one end of a conversation, shows another, or does both. */
export interface Switch {
  readonly type: "switch";
  /** The number of its first step. The other steps have the following numbers. */
  readonly changed: number;
  /** The number of the previous change, if this one does not follow it directly. */
  readonly previous?: number | undefined;
  readonly timeMs: number;
  /** The position of the conversation's details. */
  readonly details: number;
  /** The messages that become an earlier version, newest first. */
  readonly hidden?: Side | undefined;
  /** The messages of the chosen version, oldest first. */
  readonly shown?: Side | undefined;
}

interface Side {
  readonly branch: StoredBranch;
  readonly positions: readonly number[];
}

/** The change that a switch makes to one row. */
export interface Step {
  readonly position: number;
  readonly changed: number;
  readonly type: "updated" | "deleted" | "stored";
  /** Returns undefined for a row that has lost its content since. */
  readonly edit: (old: Row) => Message | undefined;
}

/**
 * Returns the steps of a switch. The details list a branch from before its first row is hidden until its last is back.
 * A request can therefore be repeated if the steps were recorded one by one, and a crash has cut them short.
 */
export function stepsOf({ changed: first, timeMs, details, hidden, shown }: Switch): Step[] {
  const steps: Step[] = [];
  const add = (position: number, type: Step["type"], edit: (old: Message) => Message): void => {
    const changed = first + steps.length;
    const isThere = (row: Row): boolean => type === "updated" || hasContent(row);
    steps.push({
      position,
      changed,
      type,
      edit: (row) => (isThere(row) ? { ...edit(messageOf(row)), changed } : undefined),
    });
  };
  const addDetails = (edit: (old: Details) => Details): void =>
    add(details, "updated", (old) => ({
      ...old,
      time: isoTime(timeMs),
      details: edit((old as DetailsRecord).details),
    }));
  addDetails((old) => ({ ...old, stopped: first - 1, ...(hidden && { branches: withBranch(old, hidden.branch) }) }));
  if (hidden) for (const position of hidden.positions) add(position, "deleted", (old) => asVersion(old, hidden.branch));
  if (shown === undefined) return steps;
  for (const position of shown.positions) add(position, "stored", asChosen);
  addDetails((old) => ({ ...old, branches: withoutBranch(old, shown.branch.id) }));
  return steps;
}

/** Returns what a follower needs to know of a switch. */
export function summaryOfSwitch({ changed, hidden, shown }: Switch): VersionSwitch {
  const { id, after, position, time } = ((hidden ?? shown) as Side).branch;
  return {
    since: changed - 1,
    after,
    ...(hidden && { hidden: { id, after, position, time } }),
    ...(shown && { chosen: shown.branch.id }),
  };
}

function withBranch({ branches = [] }: Details, branch: StoredBranch): StoredBranch[] {
  const others = branches.filter(({ id }) => id !== branch.id);
  const moved = (each: StoredBranch): StoredBranch => ({ ...each, inside: each.inside ?? branch.id });
  return [...others.map((each) => (each.after >= branch.position ? moved(each) : each)), branch];
}

function asVersion(old: Message, { id }: StoredBranch): Message {
  const status = (old.replaced ?? old).status === "complete" ? "complete" : "interrupted";
  return {
    ...old,
    ...(old.status === "open" && { stopped: true }),
    status: "deleted",
    replaced: { branch: id, status },
  };
}

const asChosen = ({ replaced, ...message }: Message): Message => ({ ...message, status: (replaced ?? message).status });

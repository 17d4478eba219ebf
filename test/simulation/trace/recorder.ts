import { RaftCore } from "../../../node/raft/core.ts";
import type { ChunkMessage } from "../../../node/raft/snapshot.ts";
import { CoreState } from "../../../node/raft/state.ts";
import type { Configuration, ConfigurationChange, Input, MemberId, Message } from "../../../node/raft/types.ts";

/** A copy of a core's state. */
export interface View extends Pick<CoreState, "term" | "vote" | "leader"> {
  readonly role: "Follower" | "Candidate" | "Leader";
  readonly lastIndex: number;
  readonly commit: number;
  /** The terms of the entries from `commit` to `lastIndex`. */
  readonly terms: readonly number[];
  readonly configuration: Configuration;
  /** A configuration is committed but not yet applied. */
  readonly isCatchingUp: boolean;
  readonly matches: ReadonlyMap<MemberId, number>;
}

export interface Sent {
  readonly to: MemberId;
  readonly message: Message;
  readonly view: View;
  /** The core lets the message leave before the next write is durable. */
  readonly isImmediate: boolean;
}

type Cause =
  | Input
  | { readonly type: "start" | "other" }
  | { readonly type: "change"; readonly change: ConfigurationChange }
  | { readonly type: "ready"; readonly number: number; readonly writes: boolean }
  | { readonly type: "install"; readonly from: MemberId; readonly message: ChunkMessage };

/** One call of a core. */
export interface Step {
  readonly member: MemberId;
  readonly cause: Cause;
  readonly before: View;
  readonly after: View;
  readonly sent: readonly Sent[];
}

const ROLES = { follower: "Follower", preCandidate: "Follower", candidate: "Candidate", leader: "Leader" } as const;

function viewOf({ term, vote, leader, role, log, configuration, leadership }: CoreState): View {
  const { commit, lastIndex } = log;
  const terms = Array.from({ length: lastIndex - commit + 1 }, (_, at) => log.termAt(commit + at) ?? 0);
  const isCatchingUp = (log.unappliedConfiguration ?? Infinity) <= commit;
  const matches = new Map([...(leadership?.peers ?? [])].map(([id, { match }]) => [id, match]));
  return { term, vote, leader, role: ROLES[role], lastIndex, commit, terms, configuration, isCatchingUp, matches };
}

function installOf({ receiving }: CoreState): Cause | undefined {
  if (receiving?.finishing !== true) return undefined;
  const { from, term, transfer, meta } = receiving;
  const chunk = { transfer, meta, sequence: 0, last: true, data: new Uint8Array() };
  return { type: "install", from, message: { type: "snapshotChunk", term, ...chunk } };
}

/** Records the calls of all Raft cores during `run`. It wraps their methods, and changes no argument or result. */
export function record(run: () => void): Step[] {
  const steps: Step[] = [];
  const states = new Map<MemberId, CoreState>();
  const views = new Map<MemberId, View>();
  const originals: (() => void)[] = [];
  let sent: Sent[] = [];

  function wrap<Name extends string, T extends Record<Name, (...args: never[]) => unknown>>(
    target: T,
    name: Name,
    around: (self: T, call: () => unknown, args: Parameters<T[Name]>) => unknown,
  ): void {
    const original = target[name];
    function wrapper(this: T, ...args: Parameters<T[Name]>): unknown {
      return around(this, () => Reflect.apply(original, this, args) as unknown, args);
    }
    Object.assign(target, { [name]: wrapper });
    originals.push(() => Object.assign(target, { [name]: original }));
  }

  function add(state: CoreState, cause: Cause): void {
    const after = viewOf(state);
    steps.push({ member: state.id, cause, before: views.get(state.id) ?? after, after, sent });
    views.set(state.id, after);
    sent = [];
  }

  function observe<R>(member: MemberId, call: () => R, causeOf: (result: R) => Cause): R {
    const result = call();
    add(states.get(member) as CoreState, causeOf(result));
    return result;
  }

  // The constructor ends with this call, which reveals the private state of a new core.
  wrap(CoreState.prototype, "restartElectionTimer", (state, call) => {
    const old = states.get(state.id);
    if (old === state) return call();
    // A process can end after an installed snapshot is durable, and before its core learns of that.
    const cause = old && state.log.firstIndex > old.log.commit + 1 ? installOf(old) : undefined;
    if (cause !== undefined) add(state, cause);
    add(state, { type: "start" });
    states.set(state.id, state);
    return call();
  });
  for (const name of ["send", "sendAfterPersist"] as const)
    wrap(CoreState.prototype, name, (state, call, [to, message]) => {
      sent.push({ to, message, view: viewOf(state), isImmediate: name === "send" });
      return call();
    });
  wrap(RaftCore.prototype, "step", ({ id }, call, [input]) => {
    const install = input.type === "snapshotInstalled" ? installOf(states.get(id) as CoreState) : undefined;
    return observe(id, call, () => install ?? input);
  });
  wrap(RaftCore.prototype, "ready", ({ id }, call) =>
    observe(id, call as RaftCore["ready"], ({ number, hardState, entries }) => {
      return { type: "ready", number, writes: hardState !== undefined || entries.length > 0 };
    }),
  );
  wrap(RaftCore.prototype, "proposeChange", ({ id }, call, [change]) =>
    observe(id, call, () => ({ type: "change", change })),
  );
  for (const name of ["propose", "hasReady"] as const)
    wrap(RaftCore.prototype, name, ({ id }, call) => observe(id, call, () => ({ type: "other" })));
  try {
    run();
  } finally {
    for (const restore of originals) restore();
  }
  return steps;
}

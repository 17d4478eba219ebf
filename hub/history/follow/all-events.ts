import { ConcordError } from "../../../common/errors.ts";
import type { Hubs } from "../../cluster/hubs.ts";
import { Stream } from "../../cluster/stream.ts";
import type { Tenants } from "../keys/tenants.ts";
import type { NameScope } from "../model/name-scope.ts";
import { type AnyEvent, Broadcast } from "./broadcast.ts";
import { ignore } from "../../../common/concurrency.ts";

export interface AllEvents extends AsyncIterable<AnyEvent> {
  /** Resolves when no later change is missed. */
  readonly started?: Promise<undefined>;
}

export type FollowAll = (signal?: AbortSignal, types?: readonly string[], scope?: NameScope) => AllEvents;

interface Wanted {
  readonly types?: readonly string[] | undefined;
  readonly scope?: NameScope | undefined;
}

/** Returns a function that follows the changes of all people, at all hubs. */
export function allEventsOf(hubs: Hubs, broadcast: Broadcast, tenants: Tenants): FollowAll {
  const followHere: FollowAll = (signal, types, scope) =>
    broadcast.follow(signal, types, scope && ((person) => tenants.isIn(scope, person)));
  if (!hubs.isShared) return followHere;
  const open = ({ types, scope }: Wanted): Promise<Stream<undefined, AnyEvent>> =>
    Promise.resolve(new Stream(undefined, followHere(undefined, types, scope)[Symbol.asyncIterator]()));
  const followEach = hubs.atEach("followAll", (types: Wanted["types"]) => open({ types }));
  const followScope = hubs.atEach("followScope", open);
  const hubStates = (): string =>
    hubs.ownership
      .hubs()
      .flatMap(({ id, state }) => (state === "starting" ? [] : id + state))
      .sort()
      .join();
  return (signal, types, scope) => {
    const merged = new Broadcast();
    const events = merged.follow(signal, types);
    const opened = scope === undefined ? followEach(types) : followScope({ types, scope });
    const pump = async (stream: Promise<Stream<undefined, AnyEvent>>): Promise<void> => {
      for await (const event of await stream) merged.publish(event, JSON.stringify(event).length);
      merged.close();
    };
    for (const stream of opened) pump(stream).catch((error: unknown) => merged.fail(error as Error));
    const watchHubs = async (before = hubStates()): Promise<void> => {
      while (merged.hasFollowers && hubStates() === before) await hubs.ownership.changed();
      // The stream would miss the events of a new hub, and could reorder those of a partition that moves.
      merged.fail(new ConcordError("CONCORD_UNHEALTHY", "A hub has joined or left. Connect again"));
      for (const stream of opened) stream.then(({ items }) => items.return?.()).catch(ignore);
    };
    void watchHubs();
    const started = Promise.all(opened).then(() => undefined);
    started.catch(ignore);
    return { ...events, started };
  };
}

import type { Context } from "./context.ts";
import { SavedReplies } from "./saved-replies.ts";

// Keeps the hub's own records about the users who work in the console.

/** `concord hub agent remove` creates a key with this prefix, because a hub cannot list the users of its store. */
export const REMOVED_AGENTS = "removed-agents/";
const NAMES = "agent-names/";
/** A removed agent's session may work for this long, because hubs cache tokens. */
const LAST_SESSION_MS = 10_000;

export class Agents {
  readonly #context: Context;
  /** When this hub first saw each removal, by its revision. */
  readonly #seenMs = new Map<number, number>();

  constructor(context: Context) {
    this.#context = context;
  }

  savedRepliesOf(tenant = ""): SavedReplies {
    return new SavedReplies(this.#context, tenant);
  }

  /** Removes the saved replies of a tenant, and the names of its agents. */
  async removeAll(tenant: string): Promise<void> {
    const { store, prefix } = this.#context;
    await this.savedRepliesOf(tenant).clear();
    await store.delete({ prefix: prefix + NAMES + tenant });
  }

  async nameOf(user: string): Promise<string | undefined> {
    const { store, prefix } = this.#context;
    return (await store.read(prefix + NAMES + user))?.text();
  }

  /** Sets the name with which a user signs their replies. An empty one restores the user name. */
  async rename(user: string, name: string): Promise<void> {
    const { store, prefix } = this.#context;
    await (name === "" ? store.delete(prefix + NAMES + user) : store.put(prefix + NAMES + user, name));
  }

  /** Leaves the customers of removed agents with the staff, but unassigned. */
  async releaseRemoved(): Promise<void> {
    const { store, prefix, engine } = this.#context;
    if (!engine.hubs.owns(0)) return;
    for (const { key, modRevision } of await store.list({ prefix: prefix + REMOVED_AGENTS })) {
      const heldBy = key.slice((prefix + REMOVED_AGENTS).length);
      const seenMs = this.#seenMs.get(modRevision) ?? performance.now();
      if (!this.#seenMs.has(modRevision)) await this.rename(heldBy, "");
      this.#seenMs.set(modRevision, seenMs);
      const isLast = performance.now() - seenMs > LAST_SESSION_MS;
      const { items, missing } = await engine.directory.list({ heldBy, limit: 1000 });
      for (const { name } of items) await engine.updatePerson(name, { handledBy: "human", heldBy: null });
      if (!isLast || items.length > 0 || missing !== undefined) continue;
      await store.delete(key);
      this.#seenMs.delete(modRevision);
    }
  }
}

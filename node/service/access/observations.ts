import { LRUCache } from "lru-cache";
import { prefixRange } from "../../client/store/prefix-range.ts";
import type { KeyRange } from "../../contract/operations.ts";
import { CLI_USER_AGENT, CONSOLE_USER_AGENT } from "../../contract/user-agents.ts";
import type { Access } from "../../machine/access/accesses.ts";
import type { Verb } from "../../machine/access/objects.ts";
import { compareBytes, EMPTY, isOpenEnd, isSingleKey } from "../../machine/key-range.ts";
import { withoutSecrets } from "../../security/api-token.ts";
import type { Principal } from "../principal.ts";

const KINDS_MAX = 1_000;
const PERMISSIONS_MAX = 10;
const KEY_BYTES_MAX = 256;
const CLIENT_LENGTH_MAX = 100;
const SEPARATORS = [0x2f, 0x3a];
/** Backups and changes of the cluster are not among these: they often run as scheduled jobs. */
const ADMINISTRATION: readonly Observation["operation"][] = ["status", "monitor", "access", "audit", "root"];

/** Reading the list adds nothing to it. The command line asks every member, and has a login for only some of them. */
export const LIST_OBSERVATIONS: readonly Access[] = [{ type: "access" }];

export interface MissingPermission extends KeyRange {
  readonly verbs: readonly Verb[];
}

/** Requests of one kind that succeeded, but would be rejected with auth on. */
export interface Observation {
  /** Empty without a valid credential. */
  readonly user: string;
  readonly address: string;
  /** The start of the User-Agent, in printable ASCII. */
  readonly client: string;
  readonly operation: Access["type"] | "login";
  /** Concord's own command line or console showed the status, or managed access. */
  readonly administrative: boolean;
  readonly permissions: readonly MissingPermission[];
  /** The requests needed more permissions than are listed. */
  readonly morePermissions: boolean;
  readonly count: number;
  /** The time of the last request, unix ms. */
  readonly lastMs: number;
}

/** Counts the requests that this member rejected, and lists those that it would have rejected in dry-run mode. */
export class Observations {
  readonly counts = { denied: 0, wouldDeny: 0 };
  readonly #seen = new LRUCache<string, Observation>({ maxSize: KINDS_MAX, sizeCalculation: () => 1 });

  /** @param missing - the accesses of the request that its credential does not allow */
  wouldDeny(
    user: string,
    { address = "", userAgent = "" }: Principal,
    operation: Observation["operation"],
    missing: readonly Access[] = [],
  ): void {
    const client = withoutSecrets(userAgent)
      .slice(0, CLIENT_LENGTH_MAX)
      .replace(/[^ -~]/g, "?");
    const isOwnTool = client === CLI_USER_AGENT || client === CONSOLE_USER_AGENT;
    const administrative = isOwnTool && ADMINISTRATION.includes(operation);
    const key = JSON.stringify([operation, address, user, client]);
    const earlier = this.#seen.get(key);
    const permissions = [...(earlier?.permissions ?? [])];
    let morePermissions = earlier?.morePermissions ?? false;
    for (const access of missing)
      if ("range" in access && !include(permissions, access.type === "browse" ? "read" : access.type, access.range))
        morePermissions = true;
    const count = (earlier?.count ?? 0) + 1;
    const kind = { user, address, client, operation, administrative };
    this.#seen.set(key, { ...kind, permissions, morePermissions, count, lastMs: Date.now() });
    // Administrators wait for this count to stop growing, so checking on it must not raise it.
    if (!administrative) this.counts.wouldDeny += 1;
  }

  /** The most recent first. */
  list(): readonly Observation[] {
    return [...this.#seen.values()];
  }
}

/** Adds a permission, or widens one that shares a folder with it. Returns false if the list is full. */
function include(permissions: MissingPermission[], verb: Verb, requested: KeyRange): boolean {
  const isLong = Math.max(requested.key.length, requested.rangeEnd.length) > KEY_BYTES_MAX;
  const range = isLong ? prefixRange(stemOf(requested).subarray(0, KEY_BYTES_MAX)) : requested;
  for (const [at, known] of permissions.entries()) {
    const isSame = compareBytes(known.key, range.key) === 0 && compareBytes(known.rangeEnd, range.rangeEnd) === 0;
    const both = isSame ? known : commonFolder(known, range);
    if (both === undefined) continue;
    permissions[at] = { ...both, verbs: known.verbs.includes(verb) ? known.verbs : [...known.verbs, verb] };
    return true;
  }
  if (permissions.length === PERMISSIONS_MAX) return false;
  // The bytes are copied, because they may be part of a large request.
  permissions.push({ key: Uint8Array.from(range.key), rangeEnd: Uint8Array.from(range.rangeEnd), verbs: [verb] });
  return true;
}

/** Returns the longest prefix that contains both ranges and ends in `/` or `:`. A leading one alone does not count. */
function commonFolder(a: KeyRange, b: KeyRange): KeyRange | undefined {
  const common = commonStart(stemOf(a), stemOf(b));
  const last = common.findLastIndex((byte) => SEPARATORS.includes(byte));
  return last > 0 ? prefixRange(common.subarray(0, last + 1)) : undefined;
}

/** Returns a prefix of all keys in the range. */
function stemOf(range: KeyRange): Uint8Array {
  const { key, rangeEnd } = range;
  if (isSingleKey(range)) return key;
  if (isOpenEnd(rangeEnd)) return EMPTY;
  // A page of a prefix starts in its middle, and ends at the prefix with its last byte incremented.
  const common = commonStart(key, rangeEnd);
  const endsWithPrefix = common.length === rangeEnd.length - 1 && key[common.length] === (rangeEnd.at(-1) ?? 0) - 1;
  return endsWithPrefix ? key.subarray(0, rangeEnd.length) : common;
}

function commonStart(a: Uint8Array, b: Uint8Array): Uint8Array {
  const length = a.findIndex((byte, at) => byte !== b[at]);
  return length === -1 ? a : a.subarray(0, length);
}

import type { Card } from "../../codec/card.ts";
import type { Found } from "../../transport/discovery.ts";
import type { MemberHost } from "../member/member-host.ts";
import type { Contacts } from "./contacts.ts";
import type { JoinOptions } from "./options.ts";
import type { KnownCluster } from "./rules/rivals.ts";

/** The state and the operations that `Joining` shares with its parts. */
export interface JoinContext {
  readonly member: MemberHost;
  readonly options: JoinOptions;
  readonly contacts: Contacts;
  /** The result of the last search, which is undefined until the first has ended. */
  found(): Found | undefined;
  /** The clusters that can have data, among those that were heard of lately. */
  clusters(): readonly KnownCluster[];
  /** Whether an address that this replica is to call has no outcome yet. */
  hasUntried(own: Card): boolean;
  /** Meets these addresses, or all of them, in the next round. */
  hurry(urls?: readonly string[]): void;
  /** Monotonic time, in ms. */
  now(): number;
}

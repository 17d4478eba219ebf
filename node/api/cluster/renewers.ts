import { Type } from "typebox";
import { peerQuestion, type Peers } from "../../contract/peer-question.ts";
import { LeaseId } from "../../contract/rest.ts";
import type { LeaseState } from "../../contract/rest-inspection.ts";
import { LIST_LIMIT_MAX } from "../../contract/rest-limits.ts";
import { leaseOf, leaseText } from "../../contract/text.ts";
import type { Renewer } from "../../runtime/inspection/provenance.ts";
import { oncePerSecond, GRACE_PERIOD_MS } from "./rounds.ts";

/** A member replies only for the leases that were granted or renewed through it. */
const RENEWERS = peerQuestion(
  "renewers",
  Type.Object({ ids: Type.Array(LeaseId, { maxItems: LIST_LIMIT_MAX }) }),
  Type.Array(
    Type.Object({
      id: LeaseId,
      user: Type.Optional(Type.String()),
      address: Type.Optional(Type.String()),
      timeMs: Type.Integer(),
    }),
  ),
);

export type KnownRenewer = NonNullable<LeaseState["renewer"]>;
type ByLease = Map<bigint, KnownRenewer>;

export interface RenewersOptions {
  readonly peers: Peers | undefined;
  readonly info: () => {
    readonly memberId: string;
    readonly memberName: string;
    readonly members: readonly { readonly id: string; readonly name: string }[];
  };
  /** Looks up this member's own record. */
  readonly renewerOf: (id: bigint) => Renewer | undefined;
}

/** Only the member that receives a renewal knows its sender, so all are queried and the newest wins. */
export class Renewers {
  readonly #options: RenewersOptions;
  /** The query that covers each lease. A lease is queried at most once per second, however many clients poll. */
  readonly #round = oncePerSecond(() => Promise.resolve(new Map<bigint, Promise<ByLease>>()));

  constructor(options: RenewersOptions) {
    this.#options = options;
    options.peers?.handle(RENEWERS, ({ ids }) =>
      ids.flatMap((id) => {
        const renewer = options.renewerOf(leaseOf(id));
        return renewer === undefined ? [] : { id, ...renewer };
      }),
    );
  }

  /** Sends each member at most one query, and skips members that do not reply promptly. */
  async of(ids: readonly bigint[]): Promise<ReadonlyMap<bigint, KnownRenewer>> {
    const requested = await this.#round();
    const fresh = [...new Set(ids)].filter((id) => !requested.has(id));
    if (fresh.length > 0) {
      const question = this.#request(fresh);
      for (const id of fresh) requested.set(id, question);
    }
    const member = this.#options.info().memberName;
    const newest: ByLease = new Map();
    for (const id of ids) {
      const own = this.#options.renewerOf(id);
      keepNewest(newest, id, own && { ...own, member });
      keepNewest(newest, id, (await requested.get(id))?.get(id));
    }
    return newest;
  }

  async #request(ids: readonly bigint[]): Promise<ByLease> {
    const { memberId, members } = this.#options.info();
    const body = { ids: ids.map(leaseText) };
    const newest: ByLease = new Map();
    const requestOne = async (peer: (typeof members)[number]): Promise<void> => {
      const reply = await this.#options.peers?.request(peer.id, RENEWERS, body, GRACE_PERIOD_MS);
      for (const { id, ...renewer } of reply?.type === "replied" ? reply.body : [])
        keepNewest(newest, leaseOf(id), { ...renewer, member: peer.name });
    };
    await Promise.all(members.filter(({ id }) => id !== memberId).map(requestOne));
    return newest;
  }
}

function keepNewest(newest: ByLease, id: bigint, renewer: KnownRenewer | undefined): void {
  if (renewer !== undefined && renewer.timeMs > (newest.get(id)?.timeMs ?? 0)) newest.set(id, renewer);
}

import { prefixRange } from "../client/store/prefix-range.ts";
import type { Access } from "../machine/access/accesses.ts";
import { ALL_KEYS } from "../machine/access/permissions.ts";
import { EMPTY } from "../machine/key-range.ts";
import {
  type Inspected,
  type LeasesReport,
  type OriginsReport,
  type QueuesReport,
  reportLeases,
  reportOneLease,
  reportOrigins,
  reportQueues,
  reportTime,
  type TimeReport,
} from "../runtime/inspection/reports.ts";
import type { NodeApi, QueryResponse, ReadLevel, ReadOptions } from "../runtime/node-api.ts";
import type { Authorizer } from "./access/authorizer.ts";
import type { Principal } from "./principal.ts";

interface Mode {
  readonly level: ReadLevel;
  readonly options: ReadOptions;
}

/** Reports who changed a key, waits for a lock or renews a lease, to callers who may read the keys concerned. */
export class InspectionService {
  readonly #node: NodeApi;
  readonly #authorizer: Authorizer;

  constructor(node: NodeApi, authorizer: Authorizer) {
    this.#node = node;
    this.#authorizer = authorizer;
  }

  origins(
    principal: Principal,
    changes: Parameters<typeof reportOrigins>[1],
    mode: Mode,
  ): Promise<QueryResponse<OriginsReport>> {
    const accesses = changes.map(({ key }) => ({ type: "read", range: { key, rangeEnd: EMPTY } }) as const);
    return this.#report(principal, "lookUpChanges", accesses, mode, (state) => reportOrigins(state, changes));
  }

  /** This reveals no more than polling the status would. */
  revisionsAt(principal: Principal, timeMs: number, mode: Mode): Promise<QueryResponse<TimeReport>> {
    return this.#report(principal, "lookUpTime", [{ type: "status" }], mode, (state) => reportTime(state, timeMs));
  }

  queues(
    principal: Principal,
    page: Parameters<typeof reportQueues>[1],
    mode: Mode,
  ): Promise<QueryResponse<QueuesReport>> {
    const accesses = [{ type: "read", range: prefixRange(page.prefix) }] as const;
    return this.#report(principal, "listQueues", accesses, mode, (state) => reportQueues(state, page));
  }

  /** Requires read access to all keys, because checking each lease's keys would make every page walk all leases. */
  leases(
    principal: Principal,
    after: bigint | undefined,
    limit: number,
    mode: Mode,
  ): Promise<QueryResponse<LeasesReport>> {
    const accesses = [{ type: "read", range: ALL_KEYS }] as const;
    return this.#report(principal, "listLeases", accesses, mode, (state) => reportLeases(state, after, limit));
  }

  lease(principal: Principal, id: bigint, mode: Mode): Promise<QueryResponse<LeasesReport>> {
    const accesses = [{ type: "leaseKeys", verb: "read", id }] as const;
    return this.#report(principal, "listLeases", accesses, mode, (state) => reportOneLease(state, id));
  }

  /** Whether the caller may see the addresses of renewers. */
  showsAddresses(principal: Principal): boolean {
    return this.#authorizer.may(principal, { type: "monitor" });
  }

  async #report<R>(
    principal: Principal,
    operation: string,
    accesses: readonly Access[],
    { level, options }: Mode,
    make: (inspected: Inspected) => R,
  ): Promise<QueryResponse<R>> {
    const respond = () =>
      this.#authorizer.reading(principal, accesses, () => this.#node.inspector.report(level, options, make));
    return this.#authorizer.audit.read(principal, operation, accesses, respond);
  }
}

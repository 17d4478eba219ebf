import { ConcordError } from "../../../common/errors.ts";
import type { Eventually } from "../../runtime/eventually.ts";
import type { NodeInfo, ReadOptions } from "../../runtime/node-api.ts";
import type { WriteOptions } from "../../service/idempotency.ts";
import type { Principal } from "../../service/principal.ts";
import type { Services } from "../../service/services.ts";
import type { CallInfo } from "../grpc/method.ts";
import { presentedToken } from "../presented-token.ts";
import { screen, screenAtOnce } from "../screening.ts";
import { responseHeader } from "./responses.ts";
import type { ResponseHeader } from "./messages.ts";

/** Handles a decoded unary request. */
export type UnaryHandler = (request: never, call: CallInfo) => Eventually<object>;
/** Handlers by method name in rpc.proto. */
export type UnaryHandlers = Readonly<Record<string, UnaryHandler>>;

/** Request handling that all methods share. */
export class EtcdCalls {
  readonly services: Services;
  readonly timeoutMs: number;
  #joinsByItself: boolean | undefined;

  /** @param options.timeoutMs - applies unless the client's deadline is earlier */
  constructor(services: Services, options: { readonly timeoutMs: number }) {
    this.services = services;
    this.timeoutMs = options.timeoutMs;
  }

  /** Wraps a handler with the leader check, the principal and the timeout. */
  unary<Request>(
    handle: (request: Request, principal: Principal, options: WriteOptions & ReadOptions) => Eventually<object>,
  ): (request: Request, call: CallInfo) => Eventually<object> {
    return (request, call) => {
      this.requireLeader(call);
      return handle(request, this.principal(call), this.options(call));
    };
  }

  /** Wraps a handler that may block for as long as its client waits. */
  waiting<Request>(
    handle: (request: Request, principal: Principal, signal: AbortSignal) => Promise<object>,
  ): (request: Request, call: CallInfo) => Promise<object> {
    return (request, call) => {
      this.requireLeader(call);
      return handle(request, this.principal(call), call.signal);
    };
  }

  /** Reads the options in a call's metadata, which mean the same as the headers and parameters of the REST API. */
  options(call: CallInfo): WriteOptions & ReadOptions {
    const { headers } = call;
    const key = headers["idempotency-key"];
    return {
      timeoutMs: this.#timeLeft(call),
      memory: call.load,
      idempotencyKey: typeof key === "string" ? Buffer.from(key, "latin1") : undefined,
      compress: compressionOf(headers["concord-compress"]),
      minRevision: integerHeader("concord-min-revision", headers["concord-min-revision"]),
      maxStalenessMs: integerHeader("concord-max-staleness-ms", headers["concord-max-staleness-ms"]),
    };
  }

  principal(call: CallInfo): Principal {
    const { connection, headers } = call;
    return this.services.principalOf(connection, { token: presentedToken(headers), userAgent: headers["user-agent"] });
  }

  readonly screen = (call: CallInfo): Promise<void> => screen(this.services.authorizer, this.principal(call));

  readonly screenAtOnce = (call: CallInfo): void => screenAtOnce(this.services.authorizer, this.principal(call));

  header(revision?: number): ResponseHeader {
    const header = this.services.header();
    return responseHeader(header, revision ?? header.revision);
  }

  info(): NodeInfo {
    return this.services.info();
  }

  /**
   * Rejects a call with `hasleader: true` if this member is cut off. An election does not count, because clientv3 never
   * resumes a watch or a lease after "no leader". For the same reason, a member that has yet to join responds with
   * another error.
   */
  requireLeader(call: CallInfo): void {
    if (!wantsLeader(call) || !this.services.header().isCutOff) return;
    throw new ConcordError(this.info().state === "waiting" ? "CONCORD_WAITING" : "CONCORD_NO_LEADER");
  }

  /**
   * etcd's learners reject requests that need the quorum, and its clients then try a voter. A member that will be
   * promoted automatically is treated as a voter, and so is one that does not know yet how it was added. So is a
   * spare, because no client can know which replicas vote.
   */
  rejectLearner(): void {
    if (this.services.header().role !== "learner") return;
    if ((this.#joinsByItself ??= this.info().joining !== undefined)) return;
    const { members, memberId, awaited } = this.info();
    const own = members.find(({ id }) => id === memberId);
    if (own?.learner === true && own.promoteWhenReady !== true && !awaited.includes(own.name))
      throw new ConcordError("CONCORD_LEARNER_UNSUPPORTED");
  }

  /** Returns the time until the client's deadline, capped by the server's timeout. */
  #timeLeft({ deadlineAt }: CallInfo): number {
    if (deadlineAt === Number.POSITIVE_INFINITY) return this.timeoutMs;
    return Math.max(1, Math.min(this.timeoutMs, deadlineAt - Date.now()));
  }
}

/** Parses the per-request override of the compression threshold. */
function compressionOf(requested: string | undefined): boolean | undefined {
  if (requested === undefined) return undefined;
  if (requested === "true" || requested === "false") return requested === "true";
  throw new ConcordError("CONCORD_INVALID_ARGUMENT", "The concord-compress metadata must be true or false");
}

function integerHeader(name: string, value: string | readonly string[] | undefined): number | undefined {
  if (value === undefined) return undefined;
  const number = typeof value === "string" && /^\d{1,16}$/.test(value) ? Number(value) : NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new ConcordError("CONCORD_INVALID_ARGUMENT", `The ${name} metadata must be a non-negative integer`);
}

export function wantsLeader({ headers }: CallInfo): boolean {
  const value = headers["hasleader"];
  // A repeated header arrives as a comma-separated list, and the first value wins.
  return value === "true" || (typeof value === "string" && value.startsWith("true,"));
}

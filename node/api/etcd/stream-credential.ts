import { isAuthRefusal } from "../../service/access/denials.ts";
import type { Principal } from "../../service/principal.ts";
import type { CallFacts } from "../grpc/method.ts";
import { type GrpcStatus, STATUS } from "../grpc/status.ts";
import type { EtcdCalls } from "./calls.ts";
import { grpcStatus } from "./status.ts";

/**
 * A stream keeps the credential that it began with. If that stops working, the stream fails with `Unavailable`: clientv3
 * then logs in again and resumes. A credential that never worked gets the plain refusal, or the client would try for ever.
 */
export class StreamCredential {
  readonly principal: Principal;
  readonly #calls: EtcdCalls;
  /** Its client may have a password that it had no reason to use. */
  readonly #predatesAuth: boolean;
  #hasWorked = false;

  constructor(call: CallFacts, calls: EtcdCalls) {
    this.principal = calls.principal(call);
    this.#calls = calls;
    this.#predatesAuth = calls.services.authority.mode !== "on" && this.principal.token === undefined;
  }

  /** A request of the stream was allowed. */
  worked(): void {
    this.#hasWorked = true;
  }

  /** Whether the error is a refusal that a new stream with a new login might not get. */
  isOutdated(error: unknown): boolean {
    if (!isAuthRefusal(error) || this.#calls.services.authority.mode !== "on") return false;
    return this.#predatesAuth || (this.#hasWorked && error.code !== "CONCORD_PERMISSION_DENIED");
  }

  /** For the end of the stream. */
  statusOf(error: unknown): GrpcStatus {
    const status = grpcStatus(error);
    return this.isOutdated(error) ? { ...status, code: STATUS.unavailable } : status;
  }
}

import { isAuthRejection } from "../../service/access/denials.ts";
import type { Principal } from "../../service/principal.ts";
import type { CallInfo } from "../grpc/method.ts";
import { type GrpcStatus, STATUS } from "../grpc/status.ts";
import type { EtcdCalls } from "./calls.ts";
import { grpcStatus } from "./status.ts";

/**
 * A stream keeps the credential that it was opened with. If that stops working, the stream fails with `Unavailable`, so
 * that clientv3 logs in again and resumes. A credential that never worked gets the original error, or the client would
 * retry forever.
 */
export class StreamCredential {
  readonly principal: Principal;
  readonly #calls: EtcdCalls;
  /** The stream was opened before auth was enabled, so its client may have a password that it has not used yet. */
  readonly #predatesAuth: boolean;
  #hasWorked = false;

  constructor(call: CallInfo, calls: EtcdCalls) {
    this.principal = calls.principal(call);
    this.#calls = calls;
    this.#predatesAuth = calls.services.authorizer.mode !== "on" && this.principal.token === undefined;
  }

  /** Records that a request on the stream was authorized. */
  worked(): void {
    this.#hasWorked = true;
  }

  /** Returns whether a new stream with a fresh login might avoid the error. */
  isOutdated(error: unknown): boolean {
    if (!isAuthRejection(error) || this.#calls.services.authorizer.mode !== "on") return false;
    return this.#predatesAuth || (this.#hasWorked && error.code !== "CONCORD_PERMISSION_DENIED");
  }

  /** Returns the status with which to end the stream. */
  statusOf(error: unknown): GrpcStatus {
    const status = grpcStatus(error);
    return this.isOutdated(error) ? { ...status, code: STATUS.unavailable } : status;
  }
}

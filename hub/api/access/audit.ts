import { createHmac, type KeyObject } from "node:crypto";
import { FileSink, fileSizes } from "../../../node/audit/file-sink.ts";
import type { AuditEvent } from "../../../node/audit/line.ts";
import { AuditLog } from "../../../node/audit/log.ts";
import { StdoutSink } from "../../../node/audit/stdout-sink.ts";
import { fileSystemBytes } from "../../../node/config/load.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Logger } from "../../../common/observability/log.ts";
import type { Caller } from "./caller.ts";

/** An audited action: the caller, the operation and the affected person. */
export interface Action {
  readonly operation: string;
  readonly person?: string | undefined;
  readonly caller?: Partial<Caller> | undefined;
  /** The client's IP address. */
  readonly from?: string | undefined;
}

/** The hub's audit log, in Concord's format. People appear in it only under a pseudonym. */
export class Audit {
  readonly #log: AuditLog;
  readonly #key: KeyObject;

  constructor(directory: string | undefined, key: KeyObject, logger: Logger) {
    const sink =
      directory === undefined ? new StdoutSink() : new FileSink(directory, fileSizes(fileSystemBytes(directory)));
    this.#log = new AuditLog("hub", sink, logger);
    this.#key = key;
  }

  get counts(): Readonly<AuditLog["counts"]> {
    return this.#log.counts;
  }

  /** Returns a person's name in the log. It is a keyed hash, because a plain hash of a phone number is reversible. */
  pseudonym(person: string): string {
    return `ps_${createHmac("sha256", this.#key).update(person).digest("hex").slice(0, 32)}`;
  }

  /** @param target - further details, which must not contain personal data */
  record(action: Action, result: { readonly error?: unknown; readonly target?: object | undefined } = {}): void {
    this.#log.record({ event: "admin", ...this.#fields(action), ...outcomeOf(result.error), target: result.target });
  }

  /** Records a denial. Identical ones within a minute share a line, because any client can repeat them. */
  denied(action: Action, { code }: ConcordError, target?: object): void {
    this.#log.recordFolded({ event: "refusal", ...this.#fields(action), outcome: "denied", code, target });
  }

  close(): Promise<void> {
    return this.#log.close();
  }

  #fields({ operation, person, caller, from }: Action): Omit<AuditEvent, "event"> {
    const subject = caller?.person === undefined ? undefined : this.pseudonym(caller.person);
    const keys = person === undefined ? undefined : [this.pseudonym(person)];
    return { operation, user: caller?.user, token: caller?.tokenId, subject, from, keys };
  }
}

function outcomeOf(error: unknown): Pick<AuditEvent, "outcome" | "code"> {
  if (error === undefined) return { outcome: "ok" };
  const { outcome, code } = ConcordError.is(error) ? error : new ConcordError("CONCORD_INTERNAL");
  return { outcome, code };
}

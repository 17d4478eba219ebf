import type { X509Certificate } from "node:crypto";
import { EventEmitter } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { SecureContext, SecureContextOptions, Server } from "node:tls";
import type { TlsStatus } from "../contract/admin.ts";
import { ConcordError } from "../contract/errors.ts";
import { looksLikePem } from "../certificates/pem.ts";
import { WatchedFiles } from "../config/watched-files.ts";
import type { CertificateVerdict, PeerCredentials } from "../transport/credentials.ts";
import type { CertificateIdentity } from "./identity.ts";
import { type Contents, digestOf, invalid, load, type Loaded, type TlsFiles, type TlsProtocol } from "./material.ts";
import { type AllowedNames, judgeNames, judgePeer, revokedReason } from "./verdict.ts";

export type { TlsFiles } from "./material.ts";

export interface TlsLogger {
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
}

export interface TlsSourceOptions {
  readonly logger: TlsLogger;
  /** Milliseconds between two looks at the files, should the file system not tell of a change. @default 60000 */
  readonly pollIntervalMs?: number;
  readonly protocol?: TlsProtocol | undefined;
  /** Of certificates that the other side shows. @default any */
  readonly allowed?: AllowedNames | undefined;
  /** Connections are encrypted, and no certificate is verified: for one that a member signed itself. @default false */
  readonly acceptsAnyone?: boolean | undefined;
}

/**
 * A certificate with its key and the authorities trusted beside it, from files that may be replaced at any time (a
 * Kubernetes Secret, cert-manager, an administrator). New connections use the newest valid content; those that stand are
 * not touched. A content that makes no sense is reported, and the old one stays.
 *
 * Emits `changed` after a switch, and `rejected` with an error when new content was not taken.
 *
 * @example
 * ```ts
 * import { createServer } from "node:https";
 * import { TlsSource } from "./tls.ts";
 *
 * const files = { certificateFile: "tls.crt", privateKeyFile: "tls.key", trustedCaFile: "ca.crt" };
 * const source = new TlsSource(files, { logger: console });
 * source.open();
 * const server = createServer({ ...source.material(), requestCert: true });
 * source.attach(server);
 * ```
 */
export class TlsSource extends EventEmitter<{ changed: []; rejected: [Error] }> implements PeerCredentials {
  readonly #files: TlsFiles;
  readonly #options: TlsSourceOptions;
  #loaded: Loaded | undefined;
  #watched: WatchedFiles | undefined;
  #checking: Promise<void> | undefined;
  #changedMeanwhile = false;
  #rejectedDigest = "";

  constructor(files: TlsFiles, options: TlsSourceOptions) {
    super();
    this.#files = files;
    this.#options = options;
  }

  /**
   * Reads the files and watches them from now on.
   *
   * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` when a file cannot be read or the content makes no sense.
   */
  open(): void {
    const contents = entries(this.#files).map(([name, path]) => [name, readNow(path)]);
    this.#loaded = load(Object.fromEntries(contents) as Contents, this.#files, this.#options.protocol);
    this.#warnOfDoubts(this.#loaded);
    const { logger, pollIntervalMs } = this.#options;
    const onUnwatched = (directory: string, reason: string): void =>
      logger.info("Directory of TLS files cannot be watched", { directory, reason });
    this.#watched = new WatchedFiles(
      entries(this.#files).map(([, path]) => path),
      () => void this.check(),
      { pollIntervalMs, onUnwatched },
    );
  }

  close(): void {
    this.#watched?.close();
  }

  /** For servers and clients of node:tls. The same object until the next `changed`. */
  material(): SecureContextOptions {
    return this.#present().material;
  }

  /** For connections that this side opens. */
  clientMaterial(): SecureContextOptions {
    return this.#present().clientMaterial;
  }

  get acceptsAnyone(): boolean {
    return this.#options.acceptsAnyone === true;
  }

  /** The same, ready to use; for SNI callbacks and `tls.connect`. */
  secureContext(): SecureContext {
    return this.#present().context;
  }

  /** Of the certificate; empty if it has only alternative names. */
  get subject(): string {
    return this.#present().subject ?? "";
  }

  /** End of the certificate's validity. */
  get notAfter(): Date {
    return this.#present().notAfter;
  }

  /** Fingerprints of the certificate and of the authorities. */
  get status(): TlsStatus {
    return this.#present().status;
  }

  /** Whom the certificate names; undefined for certificates from elsewhere. */
  get identity(): CertificateIdentity | undefined {
    return this.#present().identity;
  }

  /**
   * Gives a server every new content.
   *
   * @returns Ends that.
   */
  attach(server: Pick<Server, "setSecureContext">): () => void {
    const update = (): void => server.setSecureContext(this.material());
    update();
    this.on("changed", update);
    return () => void this.off("changed", update);
  }

  /**
   * Looks at the files now. Never rejects: what is wrong is logged and emitted.
   *
   * @returns When the look is over and the newest valid content is in use.
   */
  check(): Promise<void> {
    this.#changedMeanwhile = this.#checking !== undefined;
    this.#checking ??= this.#lookUntilQuiet();
    return this.#checking;
  }

  /**
   * Judges the certificate of a peer whose chain was verified. Where the own certificate names a member, the peer's must
   * name one of the same cluster and be good for both roles; host names do not matter then, for the name in the
   * handshake is compared. Where it names none (peer certificates as for etcd), the peer's must not either, and a
   * server's must fit the host that was dialled.
   */
  judgePeer(certificate: X509Certificate, role: "client" | "server", host: string): CertificateVerdict {
    const reason = this.judgeClient(certificate);
    return reason === undefined ? judgePeer(this.identity, certificate, role, host) : { ok: false, reason };
  }

  /**
   * Judges the certificate of a client whose chain was verified.
   *
   * @returns why it is not accepted; undefined when it is
   */
  judgeClient(certificate: X509Certificate): string | undefined {
    const { revocations } = this.#present();
    return revokedReason(certificate, revocations) ?? judgeNames(certificate, this.#options.allowed);
  }

  #present(): Loaded {
    if (this.#loaded === undefined) throw new ConcordError("CONCORD_INTERNAL", "The TLS source was not opened");
    return this.#loaded;
  }

  /** One look at a time. A change during a look may be half seen by it, so that another one follows. */
  async #lookUntilQuiet(): Promise<void> {
    do {
      this.#changedMeanwhile = false;
      await this.#look();
    } while (this.#isChangedMeanwhile());
    this.#checking = undefined;
  }

  #isChangedMeanwhile(): boolean {
    return this.#changedMeanwhile;
  }

  async #look(): Promise<void> {
    let digest = "unreadable";
    try {
      const read = async ([name, path]: readonly [string, string]) => [name, await readFile(path)] as const;
      const contents = Object.fromEntries(await Promise.all(entries(this.#files).map(read))) as Contents;
      digest = digestOf(contents);
      if (digest !== this.#loaded?.digest) this.#switchTo(load(contents, this.#files, this.#options.protocol));
      this.#rejectedDigest = "";
    } catch (error) {
      if (digest === this.#rejectedDigest) return;
      this.#rejectedDigest = digest;
      const reason = error instanceof Error ? error : new Error(String(error));
      this.#options.logger.warn("New TLS files were not taken", { ...this.#files, reason: reason.message });
      this.emit("rejected", reason);
    }
  }

  #switchTo(loaded: Loaded): void {
    const now = Date.now();
    if (loaded.notAfter.getTime() <= now && this.#present().notAfter.getTime() > now)
      throw invalid(`The certificate in "${this.#files.certificateFile}" ended at ${loaded.notAfter.toISOString()}`);
    this.#loaded = loaded;
    this.#options.logger.info("TLS files were reloaded", {
      certificateFile: this.#files.certificateFile,
      notAfter: loaded.notAfter.toISOString(),
      ...loaded.status,
    });
    this.#warnOfDoubts(loaded);
    this.emit("changed");
  }

  #warnOfDoubts({ notAfter, isTrusted, revocations }: Loaded): void {
    const { certificateFile, privateKeyFile, revocationsFile } = this.#files;
    const { logger } = this.#options;
    const now = new Date();
    if (isReadableByOthers(privateKeyFile)) logger.warn("Private key is readable by other users", { privateKeyFile });
    if (notAfter <= now) logger.warn("Certificate has ended", { certificateFile, notAfter: notAfter.toISOString() });
    if (!isTrusted) logger.warn("Certificate is not signed by a trusted authority", { certificateFile });
    const nextUpdate = revocations?.nextUpdate;
    if (nextUpdate !== undefined && nextUpdate <= now)
      logger.warn("List of revoked certificates is out of date", {
        revocationsFile,
        nextUpdate: nextUpdate.toISOString(),
      });
  }
}

/** The files that there are, by their names in `TlsFiles`. */
function entries(files: TlsFiles): readonly (readonly [string, string])[] {
  return Object.entries(files).flatMap(([name, path]: [string, string | undefined]) =>
    path === undefined ? [] : [[name, path] as const],
  );
}

function readNow(path: string): Buffer {
  // The text of a key must not get into a message.
  if (looksLikePem(path)) throw invalid("A TLS setting holds the text of a PEM file, expected its path");
  try {
    return readFileSync(path);
  } catch (cause) {
    throw invalid(`"${path}" cannot be read: ${cause instanceof Error ? cause.message : String(cause)}`, cause);
  }
}

/** The mode of the file behind a link counts. */
function isReadableByOthers(path: string): boolean {
  try {
    return (statSync(path).mode & 0o004) !== 0;
  } catch {
    return false;
  }
}

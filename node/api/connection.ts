import { hash, type X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { certificateFault } from "../certificates/tls-failure.ts";
import { certificateIdentity } from "../security/identity.ts";
import { commonName } from "../security/verdict.ts";
import type { CertificateFacts, ConnectionFacts } from "../service/principal.ts";
import { placeOf } from "./places.ts";

/**
 * What the certificates of open connections say, worked out once for each connection: reading a certificate takes longer
 * than answering most requests.
 */
const remembered = new WeakMap<PeerCertificate, CertificateFacts>();

/** What came of a look at a client certificate. */
export interface Inspection {
  /** Why the connection must end. */
  readonly refused?: string;
  /** Why the certificate counts for nothing, where the client may stay without one. */
  readonly ignored?: string;
}

/**
 * Looks at the client certificate of a connection whose handshake is done, before any request on it.
 *
 * @param judge - says why a verified certificate is not accepted all the same
 * @param isWaived - a required certificate may be missing; one that is shown must still be valid
 */
export function inspectConnection(
  socket: TLSSocket,
  certificates: "required" | "optional" | "none",
  judge: (certificate: X509Certificate) => string | undefined,
  isWaived = false,
): Inspection {
  if (certificates === "none") return {};
  const certificate = socket.getPeerX509Certificate();
  // A resumed session without a certificate counts as authorized, so that this comes first.
  if (certificate === undefined)
    return certificates === "required" && !isWaived
      ? { refused: "a client certificate is required, and none was shown" }
      : {};
  if (!socket.authorized) {
    const whose = `the client certificate "${certificate.subject.replaceAll("\n", ", ")}"`;
    // The types promise an Error; it is the text of its code.
    const code = String(socket.authorizationError);
    const fault = certificateFault(code, whose) ?? `${whose} was not accepted (${code})`;
    return certificates === "required" ? { refused: fault } : { ignored: fault };
  }
  const found = certificateIdentity(certificate);
  if (!found.ok) return { refused: found.reason };
  const reason = judge(certificate);
  if (reason !== undefined) return { refused: reason };
  const plain = socket.getPeerCertificate();
  const thumbprint = hash("sha256", certificate.raw, "base64url");
  remembered.set(plain, { subject: commonName(certificate), identity: found.identity, thumbprint });
  // REST asks for it at every request: it gets the same object each time.
  socket.getPeerCertificate = (() => plain) as TLSSocket["getPeerCertificate"];
  return {};
}

/** Undefined for a certificate that no inspected connection showed. */
function rememberedCertificate(certificate: PeerCertificate | undefined): CertificateFacts | undefined {
  return certificate === undefined ? undefined : remembered.get(certificate);
}

/** Connections through a socket in the file system. They have no address, and come from this machine. */
const throughFile = new WeakSet<Socket>();

export function cameThroughFile(socket: Socket): void {
  throughFile.add(socket);
}

/** What a door needs to know of a connection. */
export function connectionFacts(socket: Socket): ConnectionFacts {
  const secure = socket instanceof TLSSocket;
  return {
    address: socket.remoteAddress,
    local: !secure && (throughFile.has(socket) || isLoopback(socket.remoteAddress)),
    secure,
    certificate: secure && socket.authorized ? rememberedCertificate(socket.getPeerCertificate()) : undefined,
    place: placeOf(socket),
  };
}

/** Whether an address is one of this machine to itself. */
export function isLoopback(address: string | undefined): boolean {
  if (address === undefined) return false;
  const plain = address.startsWith("::ffff:") ? address.slice(7) : address;
  return plain === "::1" || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(plain);
}

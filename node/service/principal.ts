import type { CertificateIdentity } from "../security/identity.ts";

/** Who asks. What that is worth changes with the users of the cluster, so `Authority` works it out each time. */
export type Principal = Connected &
  Presented & {
    readonly address?: string | undefined;
    readonly door?: ConnectionFacts["door"];
    readonly place?: ConnectionFacts["place"];
    /** For the later steps of one request: its first one has counted against the rate of its user. */
    readonly isCounted?: true;
    /** Set while the request enters the queue of a lock or election under this key. */
    readonly queueKey?: Uint8Array;
    readonly thumbprint?: CertificateFacts["thumbprint"];
  };

/** What a request brings besides its connection. */
export interface Presented {
  /** Not verified yet. */
  readonly token?: string | undefined;
  /** When the request or the session began, unix ms: a login has to be valid only then. @default now */
  readonly sinceMs?: number | undefined;
  /** The name that the client gives itself, which is never verified. */
  readonly userAgent?: string | undefined;
}

/** As the connection proved it. `clusterUid`: of the cluster that was asked, or empty. */
type Connected =
  /** A client certificate with the URI SAN `concord://<cluster-uid>/role/admin` of this cluster. */
  | { readonly kind: "admin"; readonly name: string }
  /** Any other certificate of the client CA; one with the role of backups or of monitoring is among them. */
  | {
      readonly kind: "client";
      readonly name: string;
      readonly identity: CertificateIdentity | undefined;
      readonly clusterUid: string;
    }
  /** No certificate: TLS is off, or certificates are not asked for. `local`: from this machine, without TLS. */
  | { readonly kind: "anonymous"; readonly local: boolean; readonly secure: boolean; readonly clusterUid: string };

/** What a door knows of a connection. */
export interface ConnectionFacts extends Pick<Presented, "userAgent"> {
  /** For the audit log, by the name that it has in the metrics. */
  readonly door?: "etcd" | "gateway" | "session" | "http" | undefined;
  /** Of the other end; a socket in the file system has none. */
  readonly address?: string | undefined;
  /** It comes from this machine, without TLS. */
  readonly local: boolean;
  /** It came through TLS, and so by the rules of that listener. */
  readonly secure: boolean;
  /** The verified client certificate; undefined when none was shown or the CA did not vouch for it. */
  readonly certificate: CertificateFacts | undefined;
  /** Marked when a request proves who asks: the connection then never gives way to a new one. */
  readonly place?: { isProven: boolean } | undefined;
}

export interface CertificateFacts {
  readonly subject: string;
  /** Whom its `concord:` URI names, if it has one. */
  readonly identity: CertificateIdentity | undefined;
  /** Its SHA-256 hash in base64url, by which a JWT can be bound to it. */
  readonly thumbprint?: string | undefined;
}

/**
 * @param clusterUid - of the cluster this member belongs to or waits for. A certificate of another cluster's admin is a
 * client here, even when both clusters share a CA.
 */
export function principalOf(
  { certificate, local, secure, address, door, place, userAgent: ofConnection }: ConnectionFacts,
  clusterUid: string,
  { token, sinceMs = token === undefined ? undefined : Date.now(), userAgent = ofConnection }: Presented = {},
): Principal {
  if (certificate === undefined)
    return { kind: "anonymous", local, secure, clusterUid, address, door, place, token, sinceMs, userAgent };
  const { identity, subject: name, thumbprint } = certificate;
  const isAdmin =
    identity?.type === "role" && identity.role === "admin" && clusterUid !== "" && identity.clusterUid === clusterUid;
  return isAdmin
    ? { kind: "admin", name, thumbprint, address, door, place, token, sinceMs, userAgent }
    : { kind: "client", name, identity, thumbprint, clusterUid, address, door, place, token, sinceMs, userAgent };
}

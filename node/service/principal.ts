import type { CertificateIdentity } from "../security/identity.ts";

/** The caller of a request. Its permissions change with the cluster's users, so `Authorizer` resolves them each time. */
export type Principal = Connected &
  Presented & {
    readonly address?: string | undefined;
    readonly door?: ConnectionInfo["door"];
    readonly state?: ConnectionInfo["state"];
    /** Set for the later steps of a request whose first step already counted against its user's rate limit. */
    readonly isCounted?: true;
    /** Set while the request enters the queue of a lock or election under this key. */
    readonly queueKey?: Uint8Array;
    readonly thumbprint?: CertificateInfo["thumbprint"];
  };

/** Data that a request presents in addition to its connection. */
export interface Presented {
  /** Not verified yet. */
  readonly token?: string | undefined;
  /** When the request or session began, unix ms. A login has to be valid only at that time. @default now */
  readonly sinceMs?: number | undefined;
  /** The name that the client gives itself, which is never verified. */
  readonly userAgent?: string | undefined;
}

/** The identity that the connection established. `clusterUid` is that of the serving cluster, or empty. */
type Connected =
  /** A client certificate with the URI SAN `concord://<cluster-uid>/role/admin` of this cluster. */
  | { readonly kind: "admin"; readonly name: string }
  /** Any other certificate of the client CA, including those with the backup or monitor role. */
  | {
      readonly kind: "client";
      readonly name: string;
      readonly identity: CertificateIdentity | undefined;
      readonly clusterUid: string;
    }
  /** No certificate: TLS is off, or none is requested. `local` means from this machine, without TLS. */
  | { readonly kind: "anonymous"; readonly local: boolean; readonly secure: boolean; readonly clusterUid: string };

/** Connection info that an API server provides. */
export interface ConnectionInfo extends Pick<Presented, "userAgent"> {
  /** The API's name in the metrics, for the audit log. */
  readonly door?: "etcd" | "gateway" | "session" | "http" | undefined;
  /** Remote address. A Unix socket has none. */
  readonly address?: string | undefined;
  /** Whether the connection comes from this machine, without TLS. */
  readonly local: boolean;
  /** Whether the connection uses TLS, and so passed that listener's checks. */
  readonly secure: boolean;
  /** The verified client certificate; undefined if none was presented or it failed verification. */
  readonly certificate: CertificateInfo | undefined;
  /** Marked once a request authenticates. The connection is then never evicted for a new one. */
  readonly state?: { isVerified: boolean } | undefined;
}

export interface CertificateInfo {
  readonly subject: string;
  /** The identity in its `concord:` URI, if it has one. */
  readonly identity: CertificateIdentity | undefined;
  /** Its SHA-256 hash in base64url, by which a JWT can be bound to it. */
  readonly thumbprint?: string | undefined;
}

/**
 * @param clusterUid - uid of the cluster that this member belongs to or waits for. An admin certificate of another
 * cluster is an ordinary client here, even if both clusters share a CA.
 */
export function principalOf(
  { certificate, local, secure, address, door, state, userAgent: ofConnection }: ConnectionInfo,
  clusterUid: string,
  { token, sinceMs = token === undefined ? undefined : Date.now(), userAgent = ofConnection }: Presented = {},
): Principal {
  if (certificate === undefined)
    return { kind: "anonymous", local, secure, clusterUid, address, door, state, token, sinceMs, userAgent };
  const { identity, subject: name, thumbprint } = certificate;
  const isAdmin =
    identity?.type === "role" && identity.role === "admin" && clusterUid !== "" && identity.clusterUid === clusterUid;
  return isAdmin
    ? { kind: "admin", name, thumbprint, address, door, state, token, sinceMs, userAgent }
    : { kind: "client", name, identity, thumbprint, clusterUid, address, door, state, token, sinceMs, userAgent };
}

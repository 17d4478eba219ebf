/** TLS 1.3 with a key from the cluster secret in place of certificates (adr/0089). */
import { constants } from "node:crypto";
import {
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type TlsOptions,
  type TLSSocket,
} from "node:tls";
import type { PeerSecret } from "../credentials.ts";

export const WRONG_SECRET = "it has a different cluster secret";
const HAS_CERTIFICATE = "it uses a certificate instead of the cluster secret";

/**
 * OpenSSL ties a pre-shared key to SHA-256, and combines it with an ephemeral key exchange, so recorded traffic stays
 * private if the secret leaks. Without tickets, and with no session cache in Node.js, no session can be resumed.
 */
const SETTINGS = {
  minVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256",
  secureOptions: constants.SSL_OP_NO_TICKET,
  ca: [],
} satisfies TlsOptions;

let clientContext: SecureContext | undefined;

/**
 * Returns the options to dial with one of the secrets. The identity lists that secret's ID, and then those that the
 * client will try next, so that the server does not report a wrong secret during a change.
 */
export function clientOptions({ keys }: PeerSecret, keyIndex: number): ConnectionOptions {
  const remaining = keys.slice(keyIndex);
  const identity = remaining.map(({ id }) => id).join(" ");
  return {
    secureContext: (clientContext ??= createSecureContext(SETTINGS)),
    pskCallback: () => (remaining[0] === undefined ? null : { psk: remaining[0].connections, identity }),
    // A server may ignore the key and present a certificate. No CA is trusted, and any certificate fails this check.
    rejectUnauthorized: true,
    checkServerIdentity: () => new Error(HAS_CERTIFICATE),
  };
}

/** Explains a client's failed handshake, if the cause is the secret. */
export function secretFailure({ code = "", message }: NodeJS.ErrnoException): string | undefined {
  if (/alert.(handshake.failure|decrypt.error|illegal.parameter)/i.test(`${code} ${message}`)) return WRONG_SECRET;
  return /CERT|^UNABLE_TO/.test(code) || message === HAS_CERTIFICATE ? HAS_CERTIFICATE : undefined;
}

/**
 * Whether the server has the secret that a client offers (`known`), only the one that it will try `next`, or neither.
 */
type Offer = "known" | "next" | "unknown";

/** Returns the options of a server, which has no certificate and so completes no handshake without a key. */
export function serverOptions({ keys }: PeerSecret): {
  readonly options: TlsOptions;
  readonly offerOf: (socket: TLSSocket) => Offer | undefined;
} {
  const offers = new WeakMap<TLSSocket, Offer>();
  const pskCallback = (socket: TLSSocket, identity: string): Uint8Array | null => {
    const [key, next] = identity.split(" ", 2).map((id) => keys.find((each) => each.id === id));
    if (key === undefined) offers.set(socket, next === undefined ? "unknown" : "next");
    else offers.set(socket, "known");
    return key?.connections ?? null;
  };
  return { options: { ...SETTINGS, pskCallback }, offerOf: (socket) => offers.get(socket) };
}

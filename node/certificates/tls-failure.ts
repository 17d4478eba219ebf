/** Readable messages for the certificate errors of OpenSSL and node:tls. `%` stands for the certificate. */
const CERTIFICATE_FAULTS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "% has expired, or one above it",
  CERT_NOT_YET_VALID: "% is not valid yet, or one above it; compare the clocks",
  CERT_REVOKED: "% has been revoked",
  DEPTH_ZERO_SELF_SIGNED_CERT: "% is signed by none of the trusted authorities, but by itself",
  SELF_SIGNED_CERT_IN_CHAIN: "% is signed by none of the trusted authorities",
  UNABLE_TO_GET_ISSUER_CERT: "% is signed by none of the trusted authorities",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "% is signed by none of the trusted authorities",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "% is signed by none of the trusted authorities",
  INVALID_PURPOSE: "% is not made for this use: its extended key usage lacks clientAuth or serverAuth",
};

/** Readable messages for the TLS alerts and errors that end a handshake. */
const ALERTS: readonly (readonly [RegExp, string])[] = [
  [/NO_APPLICATION_PROTOCOL/, "it is no address for clients, perhaps that of a member for other members"],
  [/CERTIFICATE_REQUIRED/, "it requires a client certificate"],
  [/ALERT_UNKNOWN_CA/, "it does not trust the authority of the certificate that it was shown"],
  [/ALERT_CERTIFICATE_EXPIRED/, "the certificate that it was shown has expired"],
  [/ALERT_CERTIFICATE_REVOKED/, "the certificate that it was shown has been revoked"],
  [
    /ALERT_(BAD|UNSUPPORTED)_CERTIFICATE|ALERT_CERTIFICATE_UNKNOWN/,
    "it does not accept the certificate that it was shown",
  ],
  [/ALERT_PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL/, "the two sides have no version of TLS in common"],
  [/ALERT_HANDSHAKE_FAILURE|NO_SHARED_CIPHER/, "the two sides have no cipher suite in common"],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|HTTP_REQUEST|UNEXPECTED_MESSAGE/, "the other side does not speak TLS"],
];

interface NodeError extends Error {
  readonly code?: unknown;
  readonly host?: unknown;
  readonly cert?: { readonly subjectaltname?: unknown };
}

/**
 * Explains why a certificate was rejected.
 *
 * @param code - `authorizationError` of a socket, or the code of an error
 * @param whose - describes the certificate, such as `the client certificate "CN=app"`
 */
export function certificateFault(code: string, whose: string): string | undefined {
  return Object.hasOwn(CERTIFICATE_FAULTS, code) ? CERTIFICATE_FAULTS[code]?.replace("%", whose) : undefined;
}

/**
 * Explains a TLS connection failure to the person who configured it.
 *
 * @param whose - describes the other side's certificate
 * @returns undefined for errors of another kind
 */
export function tlsFailure(error: unknown, whose: string): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, host, cert } = error as NodeError;
  if (typeof code !== "string") return undefined;
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    const names = typeof cert?.subjectaltname === "string" ? cert.subjectaltname : "no host at all";
    return `${whose} is not for "${String(host)}", but for ${names}`;
  }
  // The reason is in the code or, where many failures share one, in the message.
  const reported = `${code} ${error.message}`.toUpperCase().replaceAll(" ", "_");
  const isTls = code.startsWith("ERR_SSL_") || code === "EPROTO";
  return certificateFault(code, whose) ?? (isTls ? ALERTS.find(([pattern]) => pattern.test(reported))?.[1] : undefined);
}

import { createHash, X509Certificate } from "node:crypto";
import { certificateInfo, issued, keyMatchesCertificate, splitBundle } from "../../node/certificates/certificate.ts";
import { subjectKeyId } from "../../node/certificates/pki.ts";
import type { CertificateInfo } from "../plan/observed.ts";

/** The certificate of an authority and the fingerprint of its key. */
export interface CaKey {
  readonly certificate: X509Certificate;
  readonly fingerprint: string;
}

const CERTIFICATE_SUFFIX = ".crt";

/**
 * Facts about the PEM certificates among the values of a Secret. A value that does not parse is left out.
 *
 * @param data decoded values by key
 * @param authorities keys that may have signed them
 */
export function certificateInfoOf(
  data: ReadonlyMap<string, string>,
  authorities: readonly CaKey[],
): Record<string, CertificateInfo> {
  const info: Record<string, CertificateInfo> = {};
  for (const [key, value] of data) {
    if (!key.endsWith(CERTIFICATE_SUFFIX)) continue;
    const privateKey = data.get(`${key.slice(0, -CERTIFICATE_SUFFIX.length)}.key`);
    const parsed = infoOf(value, privateKey, authorities);
    if (parsed !== undefined) info[key] = parsed;
  }
  return info;
}

/** The key of the first certificate in a PEM text, or undefined. */
export function caKeyOf(pem: string | undefined): CaKey | undefined {
  const certificate = parse(pem ?? "")?.[0];
  if (certificate === undefined) return undefined;
  return { certificate, fingerprint: publicKeyFingerprint(certificate) };
}

function infoOf(
  pem: string,
  privateKey: string | undefined,
  authorities: readonly CaKey[],
): CertificateInfo | undefined {
  const chain = parse(pem);
  const certificate = chain?.[0];
  if (chain === undefined || certificate === undefined) return undefined;
  const info = certificateInfo(certificate);
  return {
    notBefore: info.notBefore.getTime(),
    notAfter: info.notAfter.getTime(),
    commonName: /^CN=(.*)$/m.exec(certificate.subject)?.[1] ?? "",
    dnsNames: info.dnsNames,
    ipAddresses: info.ipAddresses,
    uris: info.uris,
    isAuthority: info.isAuthority,
    publicKeyFingerprint: publicKeyFingerprint(certificate),
    keyMatches: privateKey !== undefined && keyMatchesCertificate(certificate.toString(), privateKey),
    fingerprints: chain.map((each) => sha256(each.raw)),
    // Not the signature alone: a leaf with a wrong id of its issuer's key is accepted by nobody, and has to be renewed.
    issuerPublicKeyFingerprint: authorities.find((ca) => issued(ca.certificate, certificate))?.fingerprint,
    subjectKeyId: certificate.ca ? subjectKeyId(certificate) : undefined,
  };
}

function parse(pem: string): readonly X509Certificate[] | undefined {
  try {
    return splitBundle(pem).map((text) => new X509Certificate(text));
  } catch {
    return undefined;
  }
}

function publicKeyFingerprint(certificate: X509Certificate): string {
  return sha256(certificate.publicKey.export({ type: "spki", format: "der" }));
}

function sha256(bytes: Buffer): string {
  return createHash("sha256").update(bytes).digest("hex");
}

import { createHash, X509Certificate } from "node:crypto";
import { certificateInfo, issued, keyMatchesCertificate, splitBundle } from "../../common/certificates/certificate.ts";
import { subjectKeyId } from "../../common/certificates/pki.ts";
import type { CertificateInfo } from "../plan/observed.ts";

/** A CA certificate and the fingerprint of its public key. */
export interface CaKey {
  readonly certificate: X509Certificate;
  readonly fingerprint: string;
}

const CERTIFICATE_SUFFIX = ".crt";
const RECENT_MAX = 256;

/** The latest descriptions, by a digest of their inputs. All Secrets of a cluster repeat the certificates of its CAs. */
const recent = new Map<string, CertificateInfo | undefined>();

/**
 * Describes the PEM certificates among a Secret's values. Values that do not parse are omitted.
 *
 * @param data - the decoded values, by key
 * @param authorities - the CAs that may have signed them
 */
export function certificateInfoOf(
  data: ReadonlyMap<string, string>,
  authorities: readonly CaKey[],
): Record<string, CertificateInfo> {
  const info: Record<string, CertificateInfo> = {};
  for (const [key, value] of data) {
    if (!key.endsWith(CERTIFICATE_SUFFIX)) continue;
    const privateKey = data.get(`${key.slice(0, -CERTIFICATE_SUFFIX.length)}.key`);
    const parsed = cachedInfoOf(value, privateKey, authorities);
    if (parsed !== undefined) info[key] = parsed;
  }
  return info;
}

/** Returns the first certificate in a PEM text with its key fingerprint, or undefined. */
export function caKeyOf(pem: string | undefined): CaKey | undefined {
  const certificate = parse(pem ?? "")?.[0];
  if (certificate === undefined) return undefined;
  return { certificate, fingerprint: publicKeyFingerprint(certificate) };
}

function cachedInfoOf(
  pem: string,
  privateKey: string | undefined,
  authorities: readonly CaKey[],
): CertificateInfo | undefined {
  const issuers = authorities.map(({ certificate }) => certificate.fingerprint256);
  const digest = sha256(Buffer.from(JSON.stringify([pem, privateKey, issuers])));
  if (!recent.has(digest)) {
    if (recent.size >= RECENT_MAX) recent.clear();
    recent.set(digest, infoOf(pem, privateKey, authorities));
  }
  return recent.get(digest);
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
    isCa: info.isCa,
    publicKeyFingerprint: publicKeyFingerprint(certificate),
    keyMatches: privateKey !== undefined && keyMatchesCertificate(certificate.toString(), privateKey),
    fingerprints: chain.map((each) => sha256(each.raw)),
    // The signature is not enough: clients reject a leaf with the wrong authority key identifier, so it must be
    // renewed.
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

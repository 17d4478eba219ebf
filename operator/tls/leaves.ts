import { X509Certificate } from "node:crypto";
import { splitBundle } from "../../common/certificates/certificate.ts";
import { issueCertificate, type KeyPair, subjectKeyId } from "../../common/certificates/pki.ts";
import type { CaKind, IssueLeavesAction } from "../plan/actions.ts";
import { bundle, isRoot } from "./ca.ts";

const DAY_SECONDS = 86_400;

/** A CA as stored in its Secret. */
export interface CaMaterial {
  readonly pair: KeyPair;
  /** The trust bundle. */
  readonly trust: string;
  /** The issuer chain, or empty if there is none. */
  readonly roots: string;
}

/** The values of user-provided certificate Secrets, by Secret name. */
export type ProvidedSecrets = ReadonlyMap<string, ReadonlyMap<string, string>>;

/**
 * Issues every leaf of one Secret with a fresh key.
 *
 * @returns the values of the Secret as text, by key
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a malformed name or an expired CA
 */
export async function issueLeaves(
  action: Pick<IssueLeavesAction, "leaves" | "trust">,
  authorities: Readonly<Record<CaKind, CaMaterial>>,
  given: ProvidedSecrets = new Map(),
  nowMs: number = Date.now(),
): Promise<Readonly<Record<string, string>>> {
  const data: Record<string, string> = {};
  for (const leaf of action.leaves) {
    const source = given.get(leaf.givenBy ?? "");
    if (source !== undefined) {
      data[leaf.certificateKey] = source.get("tls.crt") ?? "";
      data[leaf.privateKeyKey] = source.get("tls.key") ?? "";
      continue;
    }
    const { pair: authority, trust } = authorities[leaf.authority];
    const pair = await issueCertificate(authority, {
      commonName: leaf.commonName,
      days: leaf.durationSeconds / DAY_SECONDS,
      now: new Date(nowMs),
      dnsNames: leaf.dnsNames,
      ipAddresses: leaf.ipAddresses,
      uris: leaf.uris,
      usages: leaf.usages,
      withoutIssuerKeyId: !agreeOnKeyId(authority.certificate, trust),
    });
    // A client that trusts only the root needs the whole chain.
    data[leaf.certificateKey] = isRoot(authority.certificate)
      ? pair.certificate
      : `${pair.certificate}${authority.certificate}`;
    data[leaf.privateKeyKey] = pair.privateKey;
  }
  for (const { key, authority, withRoots, alsoOf } of action.trust) {
    const { trust, roots } = authorities[authority];
    const others = given.get(alsoOf ?? "")?.get("ca.crt") ?? "";
    data[key] = bundle(...splitBundle([trust, withRoots ? roots : "", others].join("\n")));
  }
  return data;
}

/**
 * Returns whether all certificates for a CA's key have the same key identifier. Those that older operators created for
 * an intermediate CA do not. Until they are retired, leaves omit the identifier, which matches all of them.
 */
function agreeOnKeyId(ca: string, trust: string): boolean {
  const certificates = [ca, ...splitBundle(trust)].map((pem) => new X509Certificate(pem));
  const [signing] = certificates;
  const isOfSameKey = ({ publicKey }: X509Certificate): boolean => signing?.publicKey.equals(publicKey) === true;
  // Reading an identifier is slow, and a key usually has only one certificate.
  const distinct = new Map(certificates.filter(isOfSameKey).map((each) => [each.fingerprint256, each]));
  return distinct.size === 1 || new Set([...distinct.values()].map(subjectKeyId)).size === 1;
}

import { X509Certificate } from "node:crypto";
import { splitBundle } from "../../node/certificates/certificate.ts";
import { issueCertificate, type KeyPair, subjectKeyId } from "../../node/certificates/pki.ts";
import type { CaKind, IssueLeavesAction } from "../plan/actions.ts";
import { bundle, isRoot } from "./ca.ts";

const DAY_SECONDS = 86_400;

/** An authority as its Secret holds it. */
export interface CaMaterial {
  readonly pair: KeyPair;
  /** Everything its holders have to trust. */
  readonly trust: string;
  /** Authorities above it; empty: there are none. */
  readonly roots: string;
}

/** Values of Secrets that give certificates, by name. */
export type GivenSecrets = ReadonlyMap<string, ReadonlyMap<string, string>>;

/**
 * Issues every leaf of one Secret with a fresh key.
 *
 * @returns the values of the Secret as text, by key
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a malformed name or an authority that has ended
 */
export async function issueLeaves(
  action: Pick<IssueLeavesAction, "leaves" | "trust">,
  authorities: Readonly<Record<CaKind, CaMaterial>>,
  given: GivenSecrets = new Map(),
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
 * Whether the certificates of one authority call its key by one id. Those that older operators made of an authority below
 * another one do not; until nobody trusts them any more, a leaf names no id, which fits all of them.
 */
function agreeOnKeyId(ca: string, trust: string): boolean {
  const certificates = [ca, ...splitBundle(trust)].map((pem) => new X509Certificate(pem));
  const [signing] = certificates;
  const isOfSameKey = ({ publicKey }: X509Certificate): boolean => signing?.publicKey.equals(publicKey) === true;
  return new Set(certificates.filter(isOfSameKey).map(subjectKeyId)).size === 1;
}

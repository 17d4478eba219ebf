import { adminSecretName } from "../../resources/names.ts";
import { buildMemberSecret, buildTlsSecret } from "../../resources/secrets.ts";
import { supportsBackupRole } from "../access.ts";
import type { CaKind, IssueCaAction, IssueLeavesAction, LeafRequest } from "../actions.ts";
import { type CaPlan, type KeyRotation, planCa, secretOf } from "./ca.ts";
import {
  adminHolder,
  backupHolder,
  type CertificateHolder,
  clientHolder,
  memberHolder,
} from "./certificate-holders.ts";
import { expiryFault, hasOtherLifetime, isCapped, renewalTime } from "./lifetime.ts";
import type { SecretInfo } from "../observed.ts";
import type { View } from "../view.ts";

/** The certificates to issue now, and the time of the next check. */
export interface TlsPlan {
  readonly actions: readonly (IssueCaAction | IssueLeavesAction)[];
  /** Time at which the next certificate is due, in Unix milliseconds. */
  readonly nextDueAt: number;
  /** Problems that prevent the certificates from matching the spec. */
  readonly faults: readonly string[];
}

type Authorities = Readonly<Record<CaKind, CaPlan>>;

/**
 * Compares the existing certificates with the desired ones. CAs are planned first (`ca.ts`), and all holders follow.
 *
 * @param members - names of the members that have, or are about to have, a pod
 */
export function planTls(view: View, members: readonly string[], rotation: KeyRotation, now: number): TlsPlan {
  const client = planCa(view, "client", rotation, now);
  const peer = planCa(view, "peer", rotation, now);
  const authorities = { client, peer };
  const server = providedServer(view, now);
  const holders = [
    ...members.map((member) => memberHolder(view, member, server.usable)),
    clientHolder(view),
    adminHolder(view),
    ...(supportsBackupRole(view.observed.cluster) ? [backupHolder(view)] : []),
  ];
  // While the user-provided certificate is missing or invalid, keep the current ones for as long as possible.
  const keep = server.fault !== undefined && server.usable === undefined;
  const plans = holders.map((holder) => planHolder(view, holder, authorities, { now, keep }));
  const actions = [client.action, peer.action, ...plans.map(({ action }) => action)];
  return {
    actions: actions.filter((action) => action !== undefined),
    nextDueAt: Math.min(client.dueAt, peer.dueAt, ...plans.map(({ dueAt }) => dueAt)),
    faults: [client.fault, peer.fault, server.fault].filter((fault) => fault !== undefined),
  };
}

/** The user-provided server certificate becomes usable once the operator's own client trusts its CA. */
function providedServer(
  view: View,
  now: number,
): { readonly usable: string | undefined; readonly fault: string | undefined } {
  const name = view.spec.tls.client.serverSecret;
  if (name === undefined) return { usable: undefined, fault: undefined };
  const no = (fault: string) => ({ usable: undefined, fault });
  const secret = view.observed.givenSecrets.find((each) => each.name === name);
  if (secret === undefined)
    return no(`Secret ${name} not found. Create it, or correct spec.tls.client.serverSecretRef`);
  const { "tls.crt": certificate, "ca.crt": authority } = secret.certificates;
  if (certificate?.keyMatches !== true)
    return no(`Secret ${name} does not contain a certificate and its private key. Put them in tls.crt and tls.key`);
  if (authority === undefined) return no(`Secret ${name} has no ca.crt, which clients need to verify tls.crt. Add it`);
  const { dnsNames = [] } = memberHolder(view, "any", undefined).leaves[0] ?? {};
  const needed = dnsNames.filter((host) => host.endsWith(".svc") && host.includes("-0."));
  const missing = needed.filter((host) => !certificate.dnsNames.some((pattern) => covers(pattern, host)));
  if (missing.length > 0)
    return no(
      `The certificate in Secret ${name} is not valid for *${missing[0]?.replace(/^[^.]*/, "") ?? ""}. Reissue it with that name`,
    );
  const trusted = secretOf(view, adminSecretName(view.observed.cluster))?.certificates["ca.crt"]?.fingerprints ?? [];
  const fault = expiryFault(name, certificate, view.spec.tls.client.renewBeforeSeconds, now);
  return { usable: isSubset(authority.fingerprints, trusted) ? name : undefined, fault };
}

function planHolder(
  view: View,
  holder: CertificateHolder,
  authorities: Authorities,
  { now, keep }: { readonly now: number; readonly keep: boolean },
): { readonly action: IssueLeavesAction | undefined; readonly dueAt: number } {
  // Wait for an externally provided CA that does not exist yet.
  if (holder.leaves.some(({ authority }) => !isAvailableOrPlanned(authorities[authority])))
    return { action: undefined, dueAt: Infinity };
  const cluster = view.observed.cluster;
  const secret = secretOf(view, holder.secretName);
  const dueAt = Math.min(
    ...holder.leaves.map(({ givenBy, certificateKey, authority }) => {
      const certificate = secret?.certificates[certificateKey];
      if (givenBy !== undefined || isCapped(certificate, authorities[authority].current?.notAfter)) return Infinity;
      return renewalTime(certificate, view.spec.tls[authority].renewBeforeSeconds);
    }),
  );
  const fault =
    secret === undefined
      ? "the Secret does not exist"
      : keep
        ? undefined
        : faultOf(view, secret, holder, authorities, now);
  const reason = fault ?? (dueAt <= now ? "a certificate expires soon" : undefined);
  if (reason === undefined) return { action: undefined, dueAt };
  return {
    action: {
      type: "issueLeaves",
      secret:
        holder.member === undefined
          ? buildTlsSecret(cluster, holder.secretName)
          : buildMemberSecret(cluster, holder.member),
      resourceVersion: secret?.resourceVersion,
      leaves: holder.leaves,
      trust: holder.trust,
      reason,
    },
    dueAt: now,
  };
}

const isAvailableOrPlanned = ({ current, action }: CaPlan): boolean => current !== undefined || action !== undefined;

/** Returns why a Secret's certificates must be reissued, apart from expiry. */
function faultOf(
  view: View,
  secret: SecretInfo,
  holder: CertificateHolder,
  authorities: Authorities,
  now: number,
): string | undefined {
  for (const { key, authority, withRoots, alsoOf } of holder.trust) {
    const trusted = secret.certificates[key]?.fingerprints ?? [];
    const { bundle = [], roots = [] } = authorities[authority].current ?? {};
    const others = providedInfo(view, alsoOf)?.["ca.crt"]?.fingerprints ?? [];
    if (!sameSet(trusted, [...bundle, ...(withRoots ? roots : []), ...others])) {
      return `${key} does not match the trust bundle of the ${authority} CA`;
    }
  }
  for (const leaf of holder.leaves) {
    const fault =
      leaf.givenBy === undefined ? leafFault(secret, leaf, authorities, now) : providedFault(view, secret, leaf);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

function leafFault(secret: SecretInfo, leaf: LeafRequest, authorities: Authorities, now: number): string | undefined {
  const certificate = secret.certificates[leaf.certificateKey];
  if (certificate?.keyMatches !== true) return `${leaf.certificateKey} is missing or has no key`;
  const issuer = authorities[leaf.authority].current;
  if (certificate.issuerPublicKeyFingerprint !== issuer?.publicKey) {
    return `${leaf.certificateKey} was not signed by the ${leaf.authority} CA`;
  }
  if (hasOtherLifetime(certificate, { durationSeconds: leaf.durationSeconds, issuerNotAfter: issuer?.notAfter }, now))
    return `the lifetime of ${leaf.certificateKey} changed`;
  const names = [...leaf.dnsNames, ...leaf.ipAddresses, ...leaf.uris].map(canonicalName);
  const present = [...certificate.dnsNames, ...certificate.ipAddresses, ...certificate.uris].map(canonicalName);
  return sameSet(names, present) ? undefined : `the names in ${leaf.certificateKey} changed`;
}

function providedFault(view: View, secret: SecretInfo, { certificateKey, givenBy }: LeafRequest): string | undefined {
  const given = providedInfo(view, givenBy)?.["tls.crt"]?.fingerprints[0];
  const present = secret.certificates[certificateKey]?.fingerprints[0];
  return given === present ? undefined : `Secret ${givenBy ?? ""} contains a different certificate`;
}

const providedInfo = (view: View, name: string | undefined): SecretInfo["certificates"] | undefined =>
  view.observed.givenSecrets.find((secret) => secret.name === name)?.certificates;

/** Returns whether a certificate name matches a host, exactly or with a wildcard for the first label (RFC 6125). */
const covers = (pattern: string, host: string): boolean =>
  pattern === host || (pattern.startsWith("*.") && host.slice(host.indexOf(".")) === pattern.slice(1));

/** Normalizes names so that `::1` and `0:0:0:0:0:0:0:1` compare equal. */
function canonicalName(name: string): string {
  const lower = name.toLowerCase();
  if (!/^[0-9a-f:]*::?[0-9a-f:]*$/.test(lower)) return lower;
  const [head = "", tail] = lower.split("::");
  const parts = (text: string) => text.split(":").filter((part) => part !== "");
  const missing = tail === undefined ? 0 : 8 - parts(head).length - parts(tail).length;
  const all = [...parts(head), ...Array.from({ length: Math.max(0, missing) }, () => "0"), ...parts(tail ?? "")];
  return all.map((part) => part.replace(/^0+(?=.)/, "")).join(":");
}

const isSubset = (some: readonly string[], all: readonly string[]): boolean => some.every((item) => all.includes(item));
const sameSet = (a: readonly string[], b: readonly string[]): boolean => isSubset(a, b) && isSubset(b, a);

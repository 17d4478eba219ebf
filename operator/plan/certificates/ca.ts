import type { ConcordClusterSpec } from "../../api/v1alpha1/cluster.ts";
import { effectiveSpec, type EffectiveSpec } from "../../api/v1alpha1/defaults.ts";
import type { ConcordOperationSpec, ConcordOperationStatus } from "../../api/v1alpha1/operation.ts";
import { ANNOTATION } from "../../resources/labels.ts";
import { caSecretName, type ClusterName, issuedCaName, memberSecretName } from "../../resources/names.ts";
import { buildTlsSecret } from "../../resources/secrets.ts";
import { identitySecretNames } from "../access.ts";
import type { CaKind, CaChange, IssueCaAction } from "../actions.ts";
import { discardedMembers } from "../members/discard.ts";
import type { CertificateInfo, SecretInfo } from "../observed.ts";
import { formatTime, parseTime } from "../time.ts";
import type { MemberView, View } from "../view.ts";

/** What is planned for one authority, and what others may rest on meanwhile. */
export interface CaPlan {
  readonly action: IssueCaAction | undefined;
  /** Unix milliseconds of the next change that time alone brings. */
  readonly dueAt: number;
  /** Undefined while there is no usable authority. */
  readonly current: CurrentCa | undefined;
  /** Why there is none, or why the one that is wanted is not taken. */
  readonly fault: string | undefined;
}

export interface CurrentCa {
  /** Fingerprint of the key that signs. */
  readonly publicKey: string;
  /** Fingerprints of what holders trust: one certificate, two while a key is changed. */
  readonly bundle: readonly string[];
  /** Of the authorities above it, which only those trust who verify members. */
  readonly roots: readonly string[];
}

/** A change of keys that a person asked for. */
export interface KeyRotation {
  /** Fingerprints of the keys that are to go. */
  readonly keys: readonly string[];
  /** For clients to read the new trust bundle, before each of the two changes that rest on it. */
  readonly overlapMs: number;
}

const OVERLAP_SECONDS = 3600;

export const keyRotation = (
  operation: { readonly spec: ConcordOperationSpec; readonly status: ConcordOperationStatus } | undefined,
): KeyRotation => ({
  keys: (operation?.spec.rotateCA && operation.status.authorities) ?? [],
  overlapMs: (operation?.spec.rotateCA?.overlapSeconds ?? OVERLAP_SECONDS) * 1000,
});

/** When to renew: ahead of the end, but never in the first half of a life that was cut short. */
export function renewalTime(certificate: CertificateInfo | undefined, renewBeforeSeconds: number): number {
  if (certificate === undefined) return 0;
  const life = certificate.notAfter - certificate.notBefore;
  return certificate.notAfter - Math.min(renewBeforeSeconds * 1000, life / 2);
}

/**
 * An authority that only grows old is renewed with its key: all it ever signed stays valid, and no order of renewals can cut a
 * connection. A new key comes in three changes, each of which waits until everybody is ready for it:
 *
 * 1. `introduce`: everybody trusts the new key beside the old one;
 * 2. `promote`: the new key signs, and all leaves are reissued;
 * 3. `retire`: nobody trusts the old key any more.
 *
 * So it is with a key that a person asks for, and with one that another Secret or an issuer gives.
 */
export function planCa(view: View, authority: CaKind, rotation: KeyRotation, now: number): CaPlan {
  const cluster = view.observed.cluster;
  const name = caSecretName(cluster, authority);
  const secret = secretOf(view, name);
  const { "tls.crt": signing, "ca.crt": bundle, "issuer.crt": roots } = secret?.certificates ?? {};
  const usable = signing?.keyMatches === true && bundle !== undefined;
  const given = givenCa(view, authority);
  const { change, dueAt, reason } = usable
    ? nextChange(
        view,
        authority,
        { signing, bundle, since: secret?.annotations[ANNOTATION.rotatedAt], given },
        rotation,
        now,
      )
    : firstChange(secret, given, now);
  const since = change === "introduce" || change === "promote" ? { [ANNOTATION.rotatedAt]: formatTime(now) } : {};
  return {
    action:
      change === undefined || dueAt > now
        ? undefined
        : {
            type: "issueAuthority",
            ...{ authority, change, reason },
            secret: buildTlsSecret(cluster, name, since),
            resourceVersion: secret?.resourceVersion,
            givenBy: given?.certificate === undefined ? undefined : given.secretName,
            commonName: `${cluster.name} ${authority} CA`,
            durationSeconds: view.spec.tls[authority].caDurationSeconds,
          },
    dueAt,
    current: usable
      ? { publicKey: signing.publicKeyFingerprint, bundle: bundle.fingerprints, roots: roots?.fingerprints ?? [] }
      : undefined,
    fault: given?.fault,
  };
}

interface NextChange {
  readonly change: CaChange | undefined;
  readonly dueAt: number;
  readonly reason: string;
}

function firstChange(secret: SecretInfo | undefined, given: GivenCa | undefined, now: number): NextChange {
  const reason = secret === undefined ? "the CA does not exist" : "the CA is invalid";
  // Wait for the authority that the spec names: one of our own would have to be rotated out at once.
  if (given !== undefined && given.certificate === undefined) return { change: undefined, dueAt: Infinity, reason };
  return { change: "create", dueAt: now, reason };
}

function nextChange(
  view: View,
  ca: CaKind,
  {
    signing,
    bundle,
    since,
    given,
  }: {
    readonly signing: CertificateInfo;
    readonly bundle: CertificateInfo;
    readonly since: string | undefined;
    readonly given: GivenCa | undefined;
  },
  { keys, overlapMs }: KeyRotation,
  now: number,
): NextChange {
  const next = secretOf(view, caSecretName(view.observed.cluster, ca))?.certificates["next.crt"];
  const overlapEnds = (parseTime(since ?? "") ?? 0) + overlapMs;
  const wait = { change: undefined, dueAt: overlapEnds > now ? overlapEnds : Infinity, reason: "" };
  if (next !== undefined) {
    const ready = now >= overlapEnds && isTrusted(view, ca, bundle.fingerprints);
    return ready ? { change: "promote", dueAt: now, reason: "all members and clients trust the new key" } : wait;
  }
  if (bundle.fingerprints.length > 1) {
    const ready = now >= overlapEnds && isDisplayed(view, ca, signing.publicKeyFingerprint);
    return ready ? { change: "retire", dueAt: now, reason: "all certificates are signed by the new key" } : wait;
  }
  if (given !== undefined) {
    const { certificate } = given;
    const none = { change: undefined, dueAt: Infinity, reason: "" };
    if (certificate === undefined) return none;
    if (certificate.fingerprints[0] === signing.fingerprints[0]) {
      // Older operators gave the certificate that members trust an id of their own for its key.
      const isNamedAlike = [signing.subjectKeyId, undefined].includes(bundle.subjectKeyId);
      if (isNamedAlike || signing.subjectKeyId === undefined) return none;
      return {
        change: "introduce",
        dueAt: now,
        reason: "the certificate that members trust has a different subject key identifier",
      };
    }
    const sameKey = certificate.publicKeyFingerprint === signing.publicKeyFingerprint;
    return {
      change: sameKey ? "renew" : "introduce",
      dueAt: now,
      reason: `Secret ${given.secretName} contains a different CA`,
    };
  }
  if (keys.includes(signing.publicKeyFingerprint))
    return { change: "introduce", dueAt: now, reason: "requested by a ConcordOperation" };
  const dueAt = renewalTime(signing, Math.floor(view.spec.tls[ca].caDurationSeconds / 3));
  return { change: "renew", dueAt, reason: "the CA expires soon" };
}

/** Where each authority's leaves and trust bundle are in the Secret of a member. */
const MEMBER_KEYS = {
  client: { leaf: "server.crt", trust: "client-ca.crt" },
  peer: { leaf: "peer.crt", trust: "peer-ca.crt" },
} as const;

/** What is left of a removed member gets no certificates any more. */
const staying = (view: View): readonly MemberView[] => {
  const discarded = discardedMembers(view);
  return view.members.filter((member) => !discarded.includes(member));
};

/** Certificates under one key, in the Secrets of all who hold something of the authority; undefined where there are none. */
function held(view: View, ca: CaKind, what: "leaf" | "trust"): readonly (CertificateInfo | undefined)[] {
  const { cluster } = view.observed;
  const identities = ca === "client" ? identitySecretNames(cluster) : [];
  return [
    ...staying(view).map(({ name }) => secretOf(view, memberSecretName(name))?.certificates[MEMBER_KEYS[ca][what]]),
    ...identities.map((name) => secretOf(view, name)?.certificates[what === "leaf" ? "tls.crt" : "ca.crt"]),
  ];
}

/** Whether all members that run have read their Secrets. One that does not run reads them when it starts. */
const allRunning = (view: View, test: (member: MemberView) => boolean): boolean =>
  staying(view)
    .filter(({ pod }) => pod?.running === true && !pod.deleting)
    .every(test);

function isTrusted(view: View, ca: CaKind, desired: readonly string[]): boolean {
  const hasAll = (trusted: readonly string[] = []): boolean => desired.every((each) => trusted.includes(each));
  return (
    held(view, ca, "trust").every((bundle) => hasAll(bundle?.fingerprints)) &&
    allRunning(view, ({ report }) => hasAll(report?.tls[ca]?.trusted))
  );
}

function isDisplayed(view: View, ca: CaKind, publicKey: string): boolean {
  const isGiven = ca === "client" && view.spec.tls.client.serverSecret !== undefined;
  const leaves = held(view, ca, "leaf").slice(isGiven ? staying(view).length : 0);
  return (
    leaves.every((leaf) => leaf?.issuerPublicKeyFingerprint === publicKey) &&
    allRunning(view, ({ name, report }) => {
      const leaf = secretOf(view, memberSecretName(name))?.certificates[MEMBER_KEYS[ca].leaf];
      return leaf !== undefined && report?.tls[ca]?.certificate === leaf.fingerprints[0];
    })
  );
}

interface GivenCa {
  readonly secretName: string;
  readonly certificate: CertificateInfo | undefined;
  readonly fault: string | undefined;
}

/** Name of the Secret that gives an authority; undefined: the operator makes it. */
export function givenCaName(cluster: ClusterName, { tls }: Pick<EffectiveSpec, "tls">, ca: CaKind): string | undefined {
  const { issuerRef, caSecret } = tls[ca];
  return issuerRef === undefined ? caSecret : issuedCaName(cluster, ca);
}

/** All Secrets of other people that a spec refers to for certificates. */
export function givenSecretNames(cluster: ClusterName, spec: ConcordClusterSpec): readonly string[] {
  const effective = effectiveSpec(spec, "");
  const authorities = (["client", "peer"] as const).map((ca) => givenCaName(cluster, effective, ca));
  return [...new Set([...authorities, effective.tls.client.serverSecret])].filter((name) => name !== undefined);
}

/** The authority that another Secret is to give; undefined: the operator makes its own. */
function givenCa(view: View, ca: CaKind): GivenCa | undefined {
  const secretName = givenCaName(view.observed.cluster, view.spec, ca);
  if (secretName === undefined) return undefined;
  const secret = view.observed.givenSecrets.find(({ name }) => name === secretName);
  const certificate = secret?.certificates["tls.crt"];
  if (secret === undefined) return { secretName, certificate: undefined, fault: absence(view, ca, secretName) };
  return certificate?.keyMatches === true && certificate.isAuthority
    ? { secretName, certificate, fault: undefined }
    : {
        secretName,
        certificate: undefined,
        fault: `Secret ${secretName} does not contain a CA certificate and its private key`,
      };
}

/** Who was to make the Secret. */
function absence({ spec, observed }: View, ca: CaKind, secretName: string): string {
  const fault = `Secret ${secretName} not found`;
  if (spec.tls[ca].issuerRef === undefined) return fault;
  const isCertificate = ({ kind, name }: { readonly kind: string; readonly name: string }) =>
    kind === "Certificate" && name === secretName;
  const rejection = observed.refusals.find(isCertificate);
  if (rejection !== undefined) return `${fault}: ${rejection.message}`;
  const requested = observed.objects.some(isCertificate);
  return `${fault}: ${requested ? `see the status of Certificate ${secretName}` : "it was requested from cert-manager"}`;
}

export const secretOf = (view: View, name: string): SecretInfo | undefined =>
  view.observed.secrets.find((secret) => secret.name === name && !secret.deleting);

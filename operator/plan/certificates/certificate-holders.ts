import {
  adminSecretName,
  adminUri,
  anyServiceName,
  backupSecretName,
  backupUri,
  clientSecretName,
  clientServiceName,
  clientUserName,
  memberHost,
  memberSecretName,
  memberUri,
  peersServiceName,
  podName,
  type ClusterName,
} from "../../resources/names.ts";
import type { LeafRequest, TrustRequest } from "../actions.ts";
import type { View } from "../view.ts";

/** The desired contents of a Secret with leaf certificates. */
export interface CertificateHolder {
  readonly secretName: string;
  readonly member: string | undefined;
  readonly leaves: readonly LeafRequest[];
  readonly trust: readonly TrustRequest[];
}

/**
 * Describes a member's Secret and the certificates in it.
 *
 * @param serverSecret - the user-provided Secret with the server certificate
 */
export function memberHolder(view: View, member: string, serverSecret: string | undefined): CertificateHolder {
  const cluster = view.observed.cluster;
  const domain = view.observed.settings.clusterDomain;
  const own = memberHost(cluster, member);
  const host = `${podName(member)}.${peersServiceName(cluster)}`;
  const hostNames = [host, `${host}.${cluster.namespace}`, own, `${own}.${domain}`];
  const extra = view.spec.extraSubjectAltNames;
  return {
    secretName: memberSecretName(member),
    member,
    leaves: [
      {
        authority: "client",
        certificateKey: "server.crt",
        privateKeyKey: "server.key",
        commonName: member,
        dnsNames: [
          ...serviceNames(cluster, clientServiceName(cluster), domain),
          ...serviceNames(cluster, anyServiceName(cluster), domain),
          ...hostNames,
          "localhost",
          ...extra.filter((name) => !isIpAddress(name)),
        ],
        ipAddresses: ["127.0.0.1", "::1", ...extra.filter(isIpAddress)],
        uris: [],
        usages: ["serverAuth"],
        durationSeconds: view.spec.tls.client.durationSeconds,
        givenBy: serverSecret,
      },
      {
        authority: "peer",
        certificateKey: "peer.crt",
        privateKeyKey: "peer.key",
        commonName: member,
        dnsNames: hostNames,
        ipAddresses: [],
        uris: [memberUri(cluster, member)],
        usages: ["serverAuth", "clientAuth"],
        durationSeconds: view.spec.tls.peer.durationSeconds,
        givenBy: undefined,
      },
    ],
    trust: [
      { key: "client-ca.crt", authority: "client", withRoots: false, alsoOf: undefined },
      { key: "peer-ca.crt", authority: "peer", withRoots: false, alsoOf: undefined },
    ],
  };
}

export const clientHolder = (view: View): CertificateHolder =>
  identityHolder(view, clientSecretName(view.observed.cluster), clientUserName(view.observed.cluster), []);

export const adminHolder = (view: View): CertificateHolder =>
  identityHolder(view, adminSecretName(view.observed.cluster), "concord-operator", [adminUri(view.observed.cluster)]);

export const backupHolder = (view: View): CertificateHolder =>
  identityHolder(view, backupSecretName(view.observed.cluster), "concord-backup", [backupUri(view.observed.cluster)]);

/** A client certificate under the standard keys, with the CA bundle that clients need to verify members. */
function identityHolder(
  view: View,
  secretName: string,
  commonName: string,
  uris: readonly string[],
): CertificateHolder {
  const { durationSeconds, serverSecret } = view.spec.tls.client;
  return {
    secretName,
    member: undefined,
    leaves: [
      {
        authority: "client",
        certificateKey: "tls.crt",
        privateKeyKey: "tls.key",
        commonName,
        dnsNames: [],
        ipAddresses: [],
        uris,
        usages: ["clientAuth"],
        durationSeconds,
        givenBy: undefined,
      },
    ],
    trust: [{ key: "ca.crt", authority: "client", withRoots: true, alsoOf: serverSecret }],
  };
}

const serviceNames = (cluster: ClusterName, service: string, domain: string): string[] => [
  service,
  `${service}.${cluster.namespace}`,
  `${service}.${cluster.namespace}.svc`,
  `${service}.${cluster.namespace}.svc.${domain}`,
];

/** IPv6 addresses have a colon, IPv4 addresses end in a number; DNS names do neither. */
const isIpAddress = (name: string): boolean => name.includes(":") || /(^|\.)[0-9]+$/.test(name);

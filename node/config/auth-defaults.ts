/** Decides whether a new cluster requires credentials, and which security warnings a member logs. */
import { ConcordError } from "../../common/errors.ts";
import { isEveryAddress } from "./addresses.ts";
import type { Settings } from "./schema.ts";
import { isOfThisMachine, listenAddress } from "./values.ts";

/** `clientCertAuth` and `peerClientCertAuth` are the values derived from the CA files. */
type AuthSettings = Pick<
  Settings,
  | "auth"
  | "startMode"
  | "listenClientUrls"
  | "listenClientHttpUrls"
  | "advertiseClientUrls"
  | "listenPeerUrls"
  | "clientCertAuth"
  | "clientCertOptional"
  | "peerClientCertAuth"
  | "clusterSecretFile"
>;

/**
 * The first matching rule wins. Auth is enabled automatically only for a command line that neither etcd nor version 0.1
 * accepts, so existing scripts that bootstrap an open cluster keep working.
 *
 * @param settings - with `advertiseClientUrls` as given, before defaults
 * @param hasEtcdFlags - whether an initial cluster, an etcd-only flag or an etcd variable was given
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID`
 */
export function bootstrapAuth(settings: AuthSettings, hasEtcdFlags: boolean): "on" | "off" {
  if (settings.auth !== "auto") return settings.auth;
  if (settings.advertiseClientUrls.length > 0) return "off";
  const every = unguarded(settings.listenClientUrls, needsCertificate(settings)).find(isEveryAddress);
  if (every === undefined) return "off";
  if (!hasEtcdFlags && settings.startMode !== "wait") return "on";
  // etcd rejects this too. If it meant "off", one stray variable would open the cluster to the whole network.
  throw new ConcordError(
    "CONCORD_CONFIGURATION_INVALID",
    `--advertise-client-urls is required because the member listens on ${every}. Set it to an address that clients can reach, or set --auth=on or --auth=off`,
  );
}

/** @param mode - the cluster's stored mode, which flags do not override */
export function authWarnings(settings: AuthSettings, mode: "off" | "observe" | "on"): string[] {
  const { auth, startMode } = settings;
  const command = auth === "on" ? "enable" : "disable";
  const ignored = `--auth=${auth} applies only when a member bootstraps a cluster. In this cluster auth is "${mode}". To change it, run "concord auth ${command}"`;
  return [
    ...(auth === "auto" || auth === mode ? [] : [ignored]),
    // In `wait` mode, the operator that bootstraps the cluster controls access.
    ...(startMode === "wait" ? [] : exposures(settings, mode === "on")),
  ];
}

function exposures(settings: AuthSettings, isOn: boolean): string[] {
  const clientUrls = [...settings.listenClientUrls, ...settings.listenClientHttpUrls];
  if (!isOn) {
    return unguarded(clientUrls, needsCertificate(settings)).map(
      (url) =>
        `Anyone who can reach ${url} can read and write all keys. Turn auth on with "concord auth enable", or bootstrap new clusters with --auth=on`,
    );
  }
  return [
    ...unguarded(clientUrls, true).map(
      (url) =>
        `Others on the network can read the tokens and passwords that are sent to ${url}. Use https, with --cert-file and --key-file`,
    ),
    ...unguarded(settings.listenPeerUrls, settings.peerClientCertAuth || settings.clusterSecretFile !== "").map(
      (url) =>
        `Anyone who can reach ${url} can act as a member, and members have all permissions. Use https, with --peer-trusted-ca-file`,
    ),
  ];
}

const needsCertificate = (settings: AuthSettings): boolean => settings.clientCertAuth && !settings.clientCertOptional;

/** Returns the addresses that other machines can reach and that TLS does not protect. */
function unguarded(urls: readonly string[], tlsGuards: boolean): string[] {
  return urls.filter((url) => {
    const address = listenAddress(url);
    return !isOfThisMachine(address) && !(address.secure && tlsGuards);
  });
}

/** Whether a new cluster asks for credentials, and what a member warns of once it knows whether its cluster does. */
import { ConcordError } from "../contract/errors.ts";
import { isEveryAddress } from "./addresses.ts";
import type { Settings } from "./schema.ts";
import { isOfThisMachine, listenAddress } from "./values.ts";

/** `clientCertAuth` and `peerClientCertAuth` as they follow from the CA files. */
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
>;

/**
 * The first rule that fits decides. By itself auth is on only for a command line that neither etcd nor version 0.1
 * accepts, so no script that founds an open cluster gets a closed one.
 *
 * @param settings - `advertiseClientUrls` as it was given
 * @param hasEtcdFlags - a founding list, a flag that only etcd has, or one of its variables
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID`
 */
export function foundingAuth(settings: AuthSettings, hasEtcdFlags: boolean): "on" | "off" {
  if (settings.auth !== "auto") return settings.auth;
  if (settings.advertiseClientUrls.length > 0) return "off";
  const every = unguarded(settings.listenClientUrls, needsCertificate(settings)).find(isEveryAddress);
  if (every === undefined) return "off";
  if (!hasEtcdFlags && settings.startMode !== "wait") return "on";
  // etcd refuses this too. If it meant "off", one stray variable would open the cluster to the whole network.
  throw new ConcordError(
    "CONCORD_CONFIGURATION_INVALID",
    `--advertise-client-urls is not given, expected an address that others can reach, or --auth=on or --auth=off: the node listens on ${every}`,
  );
}

/** @param mode - of the cluster, which keeps it whatever the flags say */
export function authWarnings(settings: AuthSettings, mode: "off" | "observe" | "on"): string[] {
  const { auth, startMode } = settings;
  const command = auth === "on" ? "enable" : "disable";
  const ignored = `--auth=${auth} only counts at the member that founds a cluster. In this cluster auth is "${mode}"; "concord auth ${command}" changes that`;
  return [
    ...(auth === "auto" || auth === mode ? [] : [ignored]),
    // Whoever founds such a cluster has chosen who gets in.
    ...(startMode === "wait" ? [] : exposures(settings, mode === "on")),
  ];
}

function exposures(settings: AuthSettings, isOn: boolean): string[] {
  const clientUrls = [...settings.listenClientUrls, ...settings.listenClientHttpUrls];
  if (!isOn) {
    return unguarded(clientUrls, needsCertificate(settings)).map(
      (url) =>
        `Everybody who can reach ${url} can read and write all keys. Turn auth on with "concord auth enable", or found new clusters with --auth=on`,
    );
  }
  return [
    ...unguarded(clientUrls, true).map(
      (url) =>
        `Others on the network can read the tokens and passwords that are sent to ${url}. Use https, with --cert-file and --key-file`,
    ),
    ...unguarded(settings.listenPeerUrls, settings.peerClientCertAuth).map(
      (url) =>
        `Everybody who can reach ${url} can act as a member, and members have all rights. Use https, with --peer-trusted-ca-file`,
    ),
  ];
}

const needsCertificate = (settings: AuthSettings): boolean => settings.clientCertAuth && !settings.clientCertOptional;

/** The addresses that other machines can reach, without those that TLS guards. */
function unguarded(urls: readonly string[], tlsGuards: boolean): string[] {
  return urls.filter((url) => {
    const address = listenAddress(url);
    return !isOfThisMachine(address) && !(address.secure && tlsGuards);
  });
}

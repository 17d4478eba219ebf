import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { isOfThisMachine, SOCKET_PATH_BYTES_MAX } from "../node/config/values.ts";
import { ConcordError } from "../node/contract/errors.ts";
import { Concord } from "../node/index.ts";
import type { Logger } from "../node/observability/log.ts";
import { TlsSource } from "../node/security/tls.ts";
import { RootTokenFile } from "../node/storage/root-token-file.ts";
import { Access } from "./api/access/access.ts";
import type { PersonIssuer } from "./api/access/person-tokens.ts";
import { Observer } from "./api/observability/observer.ts";
import { serveApi } from "./api/server.ts";
import { loadConnectors } from "./connectors/load.ts";
import { Delivery } from "./delivery/delivery.ts";
import { openEngine, STORE_SETTINGS } from "./history/open.ts";

/** The flags of `concord hub`, which `cli/serve.ts` describes. Durations are in milliseconds. */
export interface HubSettings {
  readonly listen: { readonly host: string; readonly port: number };
  readonly listenGrpc?: { readonly host: string; readonly port: number };
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly allowPlainHttp?: boolean;
  readonly allowOrigins?: readonly string[];
  readonly publicUrl?: string;
  readonly configFile?: string;
  readonly connectors?: readonly string[];
  readonly allowAddresses?: readonly string[];
  readonly dataDir: string;
  readonly history?: string;
  readonly flushAfter: number;
  readonly keepHistory?: number;
  readonly encryption: "on" | "off";
  readonly encryptionKeyFile?: string;
  readonly partitions: number;
  readonly prefix: string;
  readonly storeUrl?: string;
  readonly auth: "on" | "off";
  readonly personIssuer?: string;
  readonly personAudience?: string;
  readonly personRate: number;
  readonly userRate?: number;
  readonly totalRate?: number;
}

/** The content of `--config-file`, by name and with its secrets. */
export interface HubConfig {
  readonly accounts?: Readonly<Record<string, unknown>>;
  readonly endpoints?: Readonly<Record<string, unknown>>;
}

export interface RunningHub {
  readonly url: string;
  readonly grpcAddress: string | undefined;
  readonly storeUrl: string;
  /** Undefined once root's first token has been revoked. */
  readonly rootTokenFile: string | undefined;
  /** Resolves with the reason if the store has to stop. */
  readonly failed: Promise<Error>;
  /** Changes nothing if an entry is invalid. */
  configure(config: HubConfig): Promise<void>;
  close(): Promise<void>;
}

/** Opens the parts of a hub from the store upwards. They close in reverse order, also if one of them fails to open. */
export async function startHub(
  settings: HubSettings,
  env: NodeJS.ProcessEnv,
  logger: Logger,
  config: HubConfig = {},
): Promise<RunningHub> {
  const { dataDir, auth, prefix, personRate, userRate, totalRate, publicUrl, allowAddresses } = settings;
  const personIssuer = personIssuerOf(settings, env);
  const connectors = await loadConnectors(settings.connectors ?? []);
  await using parts = new AsyncDisposableStack();
  const tls = parts.adopt(openTls(settings, logger), (source) => source?.close());

  const storeDir = join(dataDir, "store");
  const listenClientUrls = [settings.storeUrl ?? (await defaultStoreUrl(dataDir, parts))];
  // The store holds people's keys, so it requires a token even if the API does not.
  const store = closedBy(
    parts,
    await Concord.open({ ...STORE_SETTINGS, dataDir: storeDir, listenClientUrls, auth: "on", logger }),
  );
  const [storeUrl = ""] = store.clientUrls;
  const engine = closedBy(
    parts,
    await openEngine({
      dataDir,
      store,
      prefix,
      env,
      logger,
      history: settings.history,
      encryption: settings.encryption === "on",
      encryptionKeyFile: settings.encryptionKeyFile,
      partitions: settings.partitions,
      flushAfterMs: settings.flushAfter,
      keepHistoryMs: settings.keepHistory,
    }),
  );
  const isOnLoopback = openAddress(settings) === undefined;
  const delivery = closedBy(
    parts,
    await Delivery.open({ engine, store, prefix, connectors, publicUrl, allowAddresses, isOnLoopback, logger }),
  );
  const auditDir = join(dataDir, "audit");
  const access = closedBy(
    parts,
    new Access({
      auth,
      storeUrl,
      prefix,
      secrets: engine,
      auditDir,
      personIssuer,
      personRate,
      userRate,
      totalRate,
      logger,
    }),
  );
  access.audit.record({ operation: "start" }, { target: settings });
  const configure = async ({ accounts = {}, endpoints = {} }: HubConfig): Promise<void> => {
    delivery.accounts.checkConfig(accounts);
    await delivery.endpoints.applyConfig(endpoints);
    await delivery.accounts.applyConfig(accounts);
    const target = { accounts: Object.keys(accounts), endpoints: Object.keys(endpoints) };
    if (settings.configFile !== undefined) access.audit.record({ operation: "configure" }, { target });
  };
  await configure(config);
  const observer = closedBy(parts, await Observer.open({ engine, delivery, audit: access.audit, logger }));
  const allowOrigins = settings.allowOrigins ?? [];
  const { url, grpcAddress } = closedBy(
    parts,
    await serveApi({
      engine,
      delivery,
      access,
      observer,
      logger,
      ...settings.listen,
      grpc: settings.listenGrpc,
      tls,
      allowOrigins,
    }),
  );

  const { path } = new RootTokenFile(storeDir);
  const running = parts.move();
  return {
    url,
    grpcAddress,
    storeUrl,
    rootTokenFile: existsSync(path) ? path : undefined,
    failed: store.failed,
    configure,
    close: () => running.disposeAsync(),
  };
}

function closedBy<Part extends { close(): Promise<void> }>(parts: AsyncDisposableStack, part: Part): Part {
  return parts.adopt(part, () => part.close());
}

/** Returns an address of the hub that other machines can reach. */
function openAddress({ listen, listenGrpc = listen }: HubSettings): HubSettings["listen"] | undefined {
  return [listen, listenGrpc].find((address) => !isOfThisMachine({ ...address, secure: false }));
}

function openTls(settings: HubSettings, logger: Logger): TlsSource | undefined {
  const { certFile, keyFile, allowPlainHttp } = settings;
  if (certFile === undefined && keyFile === undefined) {
    const open = openAddress(settings);
    if (allowPlainHttp === true || open === undefined) return undefined;
    throw invalid(
      `Other machines can reach ${open.host}, so the hub needs TLS. Set --cert-file and --key-file, or ` +
        "--allow-plain-http if a proxy in front of the hub encrypts the connections",
    );
  }
  if (certFile === undefined || keyFile === undefined) throw invalid("TLS needs both --cert-file and --key-file");
  const files = { certificateFile: certFile, privateKeyFile: keyFile };
  const source = new TlsSource(files, { logger, protocol: { minVersion: "TLSv1.3" } });
  source.open();
  return source;
}

function personIssuerOf(settings: HubSettings, env: NodeJS.ProcessEnv): PersonIssuer | undefined {
  const { personIssuer: url, personAudience: audience } = settings;
  if (url !== undefined && audience !== undefined) return { url, audience, env };
  if (url === undefined && audience === undefined) return undefined;
  // Without an audience, a token that the provider issued for any other application would open a history.
  throw invalid("An OpenID provider needs both --person-issuer and --person-audience");
}

/** The path of a socket must be short, and is part of a URL. If the data directory is unsuitable, a temporary one is used. */
async function defaultStoreUrl(dataDir: string, parts: AsyncDisposableStack): Promise<string> {
  const socketIn = (directory: string): string => resolve(directory, "concord.sock");
  const fits = (directory: string): boolean =>
    Buffer.byteLength(socketIn(directory)) <= SOCKET_PATH_BYTES_MAX && !/[?#]/.test(socketIn(directory));
  if (fits(dataDir)) return `unix://${socketIn(dataDir)}`;
  const directory = await mkdtemp(join(fits(join(tmpdir(), "hub-123456")) ? tmpdir() : "/tmp", "hub-"));
  parts.defer(() => rm(directory, { recursive: true, force: true }));
  return `unix://${socketIn(directory)}`;
}

function invalid(message: string): ConcordError {
  return new ConcordError("CONCORD_CONFIGURATION_INVALID", message);
}

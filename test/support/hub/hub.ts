import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { Access, type AccessOptions } from "../../../hub/api/access/access.ts";
import { Observer } from "../../../hub/api/observability/observer.ts";
import { Overload } from "../../../hub/load/overload.ts";
import { type Api, type ApiOptions, serveApi } from "../../../hub/api/server.ts";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { Delivery, type DeliveryOptions } from "../../../hub/delivery/delivery.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine, STORE_SETTINGS } from "../../../hub/history/open.ts";
import type { OpenOptions } from "../../../hub/history/model/options.ts";
import { Concord } from "../../../node/index.ts";
import type { Logger } from "../../../common/observability/log.ts";

export interface TestHubOptions {
  readonly engine?: Partial<OpenOptions>;
  readonly delivery?: Partial<DeliveryOptions>;
  readonly access?: Partial<AccessOptions>;
  readonly api?: Partial<ApiOptions>;
}

export interface TestRequest extends Omit<RequestInit, "headers"> {
  readonly json?: unknown;
  readonly headers?: Record<string, string>;
}

export interface TestHub extends AsyncDisposable {
  readonly url: string;
  /** Set if `api.grpc` is. */
  readonly grpcAddress: string | undefined;
  readonly port: number;
  /** Root's token. */
  readonly token: string;
  readonly dataDir: string;
  readonly storeUrl: string;
  readonly engine: Engine;
  readonly delivery: Delivery;
  readonly access: Access;
  /** It does not watch the event loop, which the tests share with the hub. */
  readonly overload: Overload;
  readonly log: Record<string, unknown>[];
  /** Sends a request as root, unless `headers` has an `authorization`. */
  fetch(method: string, path: string, request?: TestRequest): Promise<Response>;
  /** Closes the API, runs `meanwhile`, and serves again on the same port. */
  restartApi(meanwhile?: () => unknown): Promise<void>;
  /** Serves the same engine on another port, with other options, until the test ends. */
  serve(options: Partial<ApiOptions>): Promise<Api>;
}

/** Starts a hub in this process, with authentication and a temporary data directory. Disposing of it removes both. */
export async function startTestHub(options: TestHubOptions = {}): Promise<TestHub> {
  await using parts = new AsyncDisposableStack();
  const closing = <Part extends { close(): Promise<void> }>(part: Part): Part => parts.adopt(part, () => part.close());
  const dataDir = parts.adopt(await mkdtemp(join(tmpdir(), "hub-")), (path) => rm(path, { recursive: true }));
  const log: Record<string, unknown>[] = [];
  const write = (level: string) => (message: string, fields?: object) => void log.push({ level, message, ...fields });
  const logger: Logger = { debug: write("debug"), info: write("info"), warn: write("warn"), error: write("error") };

  const storeUrl = `unix://${dataDir}/concord.sock`;
  const own = { dataDir: join(dataDir, "store"), listenClientUrls: [storeUrl], auth: "on" } as const;
  const store = closing(await Concord.open({ ...STORE_SETTINGS, ...own }));
  const token = (await readFile(join(own.dataDir, "root-token"), "utf8")).trim();
  const engine = closing(await openEngine({ dataDir, store, logger, ...options.engine }));
  const channels = { prefix: options.engine?.prefix ?? "hub/", connectors: BUILT_IN, isOnLoopback: true };
  const delivery = closing(await Delivery.open({ engine, store, logger, ...channels, ...options.delivery }));
  const security = {
    auth: "on",
    store: { endpoints: [storeUrl] },
    prefix: "hub/",
    auditDir: join(dataDir, "audit"),
  } as const;
  const access = closing(new Access({ ...security, secrets: engine, logger, ...options.access }));
  const observer = closing(await Observer.open({ engine, delivery, audit: access.audit, logger }));

  const overload = new Overload();
  const open = (given: Partial<ApiOptions> = {}): Promise<Api> =>
    serveApi({
      engine,
      delivery,
      access,
      observer,
      logger,
      host: "127.0.0.1",
      port: 0,
      ...given,
      testing: { overload, ...given.testing },
    });
  let api = await open(options.api);
  parts.defer(() => api.close());
  const { url, grpcAddress } = api;
  const port = Number(new URL(url).port);
  const running = parts.move();
  return {
    url,
    grpcAddress,
    port,
    token,
    dataDir,
    storeUrl,
    engine,
    delivery,
    access,
    overload,
    log,
    fetch: (method, path, { json, headers, ...rest } = {}) =>
      fetch(new URL(path, url), {
        method,
        headers: {
          authorization: `Bearer ${token}`,
          ...(json === undefined ? {} : { "content-type": "application/json" }),
          ...headers,
        },
        ...(json === undefined ? {} : { body: JSON.stringify(json) }),
        ...rest,
      }),
    async restartApi(meanwhile) {
      await api.close();
      await meanwhile?.();
      api = await open({ ...options.api, port });
    },
    async serve(given) {
      const other = await open(given);
      onTestFinished(() => other.close());
      return other;
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import type { Express } from "express";

export interface HealthOptions {
  /** `host:port` or `:port`. Port 0 selects a free port. */
  readonly address: string;
  /** Returns why the process is not ready, or an empty string if it is. */
  readonly unready: () => string;
  /** Returns why the process is unhealthy, or an empty string if it is healthy. */
  readonly unhealthy: () => string;
  /** Returns the Prometheus metrics and their content type. */
  readonly metrics: () => Promise<{ readonly contentType: string; readonly text: string }>;
}

/** Serves `/healthz`, `/readyz` and `/metrics`. */
export class HealthServer {
  readonly #server = http.createServer();
  readonly #options: HealthOptions;

  constructor(options: HealthOptions) {
    this.#options = options;
    this.#server.requestTimeout = 10_000;
    this.#server.maxConnections = 64;
  }

  /**
   * Starts listening.
   *
   * @throws TypeError when the address is not `host:port`, Error when it cannot be listened on
   */
  async open(): Promise<void> {
    const { host, port } = parseAddress(this.#options.address);
    // Express is imported lazily, so that commands without a server do not load it.
    const { default: express } = await import("express");
    this.#server.on("request", routes(express(), this.#options));
    this.#server.listen(port, host);
    await once(this.#server, "listening");
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }
}

function routes(app: Express, { unhealthy, unready, metrics }: HealthOptions): Express {
  app.disable("x-powered-by").enable("case sensitive routing").enable("strict routing");
  app.all("/healthz", (_request, response) => respondToCheck(response, unhealthy()));
  app.all("/readyz", (_request, response) => respondToCheck(response, unready()));
  app.all("/metrics", async (_request, response) => {
    try {
      const { contentType, text } = await metrics();
      response.writeHead(200, { "content-type": contentType }).end(text);
    } catch (error) {
      response.writeHead(500).end(`${String(error)}\n`);
    }
  });
  app.use((_request, response) => {
    response.writeHead(404).end("not found\n");
  });
  return app;
}

function respondToCheck(response: http.ServerResponse, problem: string): void {
  response.writeHead(problem === "" ? 200 : 503, { "content-type": "text/plain" });
  response.end(problem === "" ? "ok\n" : `${problem}\n`);
}

/**
 * Parses `:8080`, `0.0.0.0:8080` or `[::]:8080`.
 *
 * @throws TypeError for anything else
 */
export function parseAddress(address: string): { readonly host: string | undefined; readonly port: number } {
  const match = /^(\[[0-9a-fA-F:.]+\]|[^:]*):(\d{1,5})$/.exec(address);
  const port = Number(match?.[2]);
  if (match === null || port > 65_535) {
    throw new TypeError(`Cannot listen on "${address}": expected host:port, for example ":8080"`);
  }
  const host = match[1]?.replace(/^\[|\]$/g, "");
  return { host: host === "" ? undefined : host, port };
}

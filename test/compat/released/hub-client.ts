import { until } from "../../support/wait.ts";
import { GrpcClient, type GrpcRequest, type HttpRequest, sendHttp } from "./apis.ts";
import type { Result } from "./program.ts";
import type { Release } from "./release.ts";
import { responseOfCommand } from "./sessions.ts";

/** A request to the hub. With `until`, it is repeated until the response contains that text. */
export type HubRequest = (HttpRequest | GrpcRequest | { readonly argv: readonly string[] }) & {
  readonly until?: string;
};

export interface HubAddress {
  readonly url: string;
  readonly grpcAddress: string | undefined;
  readonly dataDir: string;
  /** Root's token, which every request has unless it sets `authorization`. */
  readonly root: string;
}

/** Runs `concord` with these variables. */
export type RunCommand = (argv: readonly string[], env: Readonly<Record<string, string>>) => Promise<Result>;

/** These fields describe a moment or a single request, or are text for people. They are not recorded. */
const MOMENTARY = new Set(["state", "problem", "timestamp", "requestId", "x-request-id", "title", "details"]);
/** A hub chooses the values of these fields at random. */
const GENERATED_FIELDS = /(?<="(cursor|token|lease|salt|pseudonym|secret|traceparent|historyId|history_id)":")[^"]+/g;
const GENERATED_IDS = /(?<=\b|%22)(ms|fi|turn|evt|re)_[\w-]{16,}/g;
/** Requests give only times in 2020, so any other time comes from the hub's clock. */
const CLOCK_TIMES = /\b(?!2020)\d{4}-\d\d-\d\dT[\d:.]+Z/g;

function withoutMomentary(this: object, field: string, value: unknown): unknown {
  // The state of a campaign or a tenant is stored, and so is the title of a conversation.
  const isStored = field === "state" ? "counts" in this || "prefix" in this : field === "title" && "name" in this;
  return MOMENTARY.has(field) && !isStored ? undefined : value;
}

/** Sends requests to a hub over HTTP, gRPC or the command line. */
export class HubClient implements Disposable {
  readonly #hub: HubAddress;
  readonly #run: RunCommand;
  readonly #grpc: GrpcClient;
  /** The value of each placeholder, such as `<cursor>`. It is the last one that a response had. */
  readonly #values: Map<string, string>;

  constructor(hub: HubAddress, release: Release, run: RunCommand) {
    this.#hub = hub;
    this.#run = run;
    this.#grpc = new GrpcClient(`http://${hub.grpcAddress}`, release.path("hub"));
    this.#values = new Map([["<folder>", release.path("hub")]]);
  }

  /** Returns the response as it is, for data that a release has stored. */
  async ask(request: HubRequest): Promise<unknown> {
    const { until: awaited = "" } = request;
    const send = async (): Promise<string> => JSON.stringify(await this.#send(request), withoutMomentary);
    let text = await send();
    if (!text.includes(awaited))
      await until(async () => (text = await send()).includes(awaited)).catch((cause: unknown) => {
        throw new Error(`The response to ${JSON.stringify(request)} is still ${text}`, { cause });
      });
    return JSON.parse(text);
  }

  /** Puts placeholders in place of what differs between two new hubs, and fills those of the request. */
  async askWithPlaceholders(request: HubRequest): Promise<unknown> {
    const filled = JSON.stringify(request).replace(/<\w+>/g, (name) => this.#values.get(name) ?? name);
    const hide = (value: string, name: string): string => {
      this.#values.set(`<${name}>`, value);
      return `<${name}>`;
    };
    const response = JSON.stringify(await this.ask(JSON.parse(filled) as HubRequest));
    return JSON.parse(
      response.replace(GENERATED_FIELDS, hide).replace(GENERATED_IDS, hide).replace(CLOCK_TIMES, "<time>"),
    );
  }

  [Symbol.dispose](): void {
    this.#grpc[Symbol.dispose]();
  }

  async #send(request: HubRequest): Promise<unknown> {
    const { url, dataDir, root } = this.#hub;
    const authorization = `Bearer ${root}`;
    if ("service" in request) return this.#grpc.ask({ ...request, metadata: { authorization, ...request.metadata } });
    if ("argv" in request)
      return responseOfCommand(await this.#run(request.argv, { CONCORD_HUB_URL: url, CONCORD_HUB_DATA_DIR: dataDir }));
    const response = await sendHttp(url, { ...request, headers: { authorization, ...request.headers } });
    // The bytes of an archive or an Arrow stream are not part of the contract.
    return /zip|arrow/.test(response.headers["content-type"] ?? "") ? { ...response, body: undefined } : response;
  }
}

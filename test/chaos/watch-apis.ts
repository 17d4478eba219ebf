import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { setImmediate as turn } from "node:timers/promises";
import { clientAt, endpointOf, prefixEnd } from "./etcd-client.ts";
import { WATCHED_PREFIX, type WatchedEvent } from "./watch-history.ts";

export type WatchMessage =
  | { readonly type: "changes"; readonly events: readonly WatchedEvent[] }
  /** Everything up to the revision was delivered. */
  | { readonly type: "progress"; readonly revision: number }
  | { readonly type: "compacted" };

/** One way to watch everything under a prefix. */
export interface WatchApi {
  readonly name: string;
  /**
   * Watches from a revision, at the member that `attempt` selects. Throws if the connection is lost. A consumer that
   * pauses appears to the member as a slow reader.
   */
  open(from: number, attempt: number): AsyncIterable<WatchMessage>;
}

/** etcd's Watch over gRPC. It also requests progress, which must never be ahead of the events. */
export class GrpcApi implements WatchApi {
  readonly name = "etcd gRPC";
  readonly #endpoints: readonly string[];
  readonly #prefix: string;
  readonly #fields: object;

  /** @param fields - additional fields of the create request */
  constructor(endpoints: readonly string[], prefix = WATCHED_PREFIX, fields: object = {}) {
    this.#fields = fields;
    this.#endpoints = endpoints;
    this.#prefix = prefix;
  }

  async *open(from: number, attempt: number): AsyncIterable<WatchMessage> {
    using client = clientAt(this.#endpoints, attempt);
    const stream = client.stream<object, EtcdWatchResponse>("Watch", "Watch");
    stream.on("error", () => undefined);
    try {
      stream.write({ create_request: { ...createRequest(from, this.#prefix), ...this.#fields } });
      let messages = 0;
      for await (const response of stream as AsyncIterable<EtcdWatchResponse>) {
        messages += 1;
        if (messages % PROGRESS_EVERY === 0) stream.write({ progress_request: {} });
        yield* etcdMessage(response, (bytes) => bytes);
      }
    } finally {
      stream.cancel();
    }
  }
}

/** etcd's JSON gateway, which sends one response per line. */
export class GatewayApi implements WatchApi {
  readonly name = "JSON gateway";
  readonly #endpoints: readonly string[];
  readonly #further: readonly object[];

  /** @param further - requests that follow the watch in the same body */
  constructor(endpoints: readonly string[], further: readonly object[] = []) {
    this.#further = further;
    this.#endpoints = endpoints;
  }

  async *open(from: number, attempt: number): AsyncIterable<WatchMessage> {
    const { key, range_end, ...rest } = createRequest(from, WATCHED_PREFIX);
    const create = { key: key.toString("base64"), range_end: range_end.toString("base64"), ...rest };
    const body = [{ create_request: create }, ...this.#further].map((each) => JSON.stringify(each)).join("\n");
    const url = `${endpointOf(this.#endpoints, attempt)}/v3/watch`;
    for await (const line of parts("POST", url, "\n", body)) {
      const { result, error } = JSON.parse(line) as { result?: EtcdWatchResponse<string>; error?: unknown };
      if (result === undefined) throw new Error(`The gateway ended the watch: ${JSON.stringify(error)}`);
      yield* etcdMessage(result, (text) => Buffer.from(text, "base64"));
    }
  }
}

/** The REST API's Server-Sent Events. */
export class RestApi implements WatchApi {
  readonly name = "REST events";
  readonly #endpoints: readonly string[];

  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints;
  }

  async *open(from: number, attempt: number): AsyncIterable<WatchMessage> {
    const url = `${endpointOf(this.#endpoints, attempt)}/api/v1/watch?prefix=${encodeURIComponent(WATCHED_PREFIX)}`;
    for await (const message of parts("GET", url, "\n\n", undefined, { "last-event-id": String(from - 1) })) {
      const data = /^data: (.*)$/m.exec(message)?.[1];
      if (data === undefined) continue;
      yield restMessage(/^event: (.*)$/m.exec(message)?.[1] ?? "", JSON.parse(data) as RestMessage);
    }
  }
}

/** A gRPC watcher requests a progress notification after this many messages. */
const PROGRESS_EVERY = 200;

interface EtcdWatchResponse<Bytes = Buffer> {
  readonly header?: { readonly revision?: string };
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compact_revision?: string;
  readonly cancel_reason?: string;
  readonly events?: readonly {
    readonly type?: string;
    readonly kv: { readonly key: Bytes; readonly value?: Bytes; readonly mod_revision: string };
  }[];
}

function createRequest(from: number, prefix: string): { key: Buffer; range_end: Buffer; start_revision: string } {
  return { key: Buffer.from(prefix), range_end: prefixEnd(prefix), start_revision: String(from) };
}

function* etcdMessage<Bytes>(
  response: EtcdWatchResponse<Bytes>,
  bytes: (field: Bytes) => Buffer,
): Generator<WatchMessage> {
  const { created = false, canceled = false, events = [] } = response;
  if (canceled && Number(response.compact_revision ?? 0) > 0) yield { type: "compacted" };
  else if (canceled) throw new Error(`The watch was canceled: ${response.cancel_reason ?? ""}`);
  else if (events.length > 0) {
    const changes = events.map(({ type = "PUT", kv }) => ({
      revision: Number(kv.mod_revision),
      key: bytes(kv.key).toString(),
      value: type === "DELETE" ? undefined : kv.value === undefined ? "" : bytes(kv.value).toString(),
    }));
    yield { type: "changes", events: changes };
  } else if (!created) yield { type: "progress", revision: Number(response.header?.revision) };
}

interface RestMessage {
  readonly revision?: number;
  readonly events?: readonly {
    readonly type: "put" | "delete";
    readonly keyText?: string;
    readonly row?: { readonly keyText?: string; readonly valueText?: string; readonly modRevision: number };
  }[];
}

function restMessage(event: string, { revision = 0, events = [] }: RestMessage): WatchMessage {
  if (event === "compacted") return { type: "compacted" };
  if (event === "progress") return { type: "progress", revision };
  const changes = events.map(({ type, keyText, row }) => ({
    revision,
    key: (type === "put" ? row?.keyText : keyText) ?? "",
    value: row?.valueText,
  }));
  return { type: "changes", events: changes };
}

/** Splits a streaming response at a separator. Its connection is closed when the consumer stops. */
async function* parts(
  method: "GET" | "POST",
  url: string,
  separator: string,
  body?: string,
  headers: Readonly<Record<string, string>> = {},
): AsyncIterable<string> {
  const call = request(url, { method, headers, agent: false });
  try {
    call.end(body);
    const [answer] = (await once(call, "response")) as [IncomingMessage];
    if (answer.statusCode !== 200) throw new Error(`${url} responded with status ${answer.statusCode}`);
    // Errors after the consumer has stopped do not matter.
    call.on("error", () => undefined);
    answer.setEncoding("utf8");
    let pieces: string[] = [];
    for await (const chunk of answer as AsyncIterable<string>) {
      pieces.push(chunk);
      // A large part arrives in many chunks, so they are joined only when a separator may have arrived.
      if (!chunk.includes("\n")) continue;
      const found = pieces.join("").split(separator);
      pieces = [found.pop() ?? ""];
      yield* found;
      // Yielding to the event loop keeps a busy stream from starving the others.
      await turn();
    }
  } finally {
    call.destroy();
  }
}

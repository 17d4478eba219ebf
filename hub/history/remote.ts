import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { problemError } from "../../node/client/refusals.ts";
import { idempotencyHeader } from "../../node/client/rest-call.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import type {
  Appended,
  AppendOptions,
  Backend,
  Download,
  Following,
  FollowOptions,
  SqlFormat,
  UploadOptions,
} from "./backend.ts";
import { checked, checkedMessages, checkedName, checkedPatch } from "./input.ts";
import { type ConnectOptions, pauseMs, type RemoteCall, RemoteConnection } from "./remote-connection.ts";
import {
  type BackupReport,
  type Conversation,
  type FileInfo,
  type HistoryEvent,
  ListOptions,
  type Message,
  type MessagePage,
  type MessagePatch,
  type NewMessage,
  type Page,
  PageOptions,
  type PersonInfo,
  SqlQuery,
} from "./schema.ts";

export type { ConnectOptions } from "./remote-connection.ts";

const P = "/v1/people/{person}";
/** No proxy changes a path segment of this form. */
const PLAIN_NAME = /^[\w~-]+(\.[\w~-]+)*$/;
const ACCEPT = { json: "application/json", arrow: "application/vnd.apache.arrow.stream" } as const;
/** Three missed heartbeats show that a connection is dead. */
const SILENT_STREAM_MS = 45_000;

/** Runs the operations of a history on a hub. */
export class RemoteBackend implements Backend {
  readonly #connection: RemoteConnection;

  constructor(options: ConnectOptions) {
    this.#connection = new RemoteConnection(options);
  }

  async append(person: string, given: readonly NewMessage[], options: AppendOptions = {}): Promise<Appended> {
    const path = pathOf(`${P}/messages`, { person }, { onConflict: options.onConflict });
    const messages = checkedMessages(given);
    const { idempotencyKey } = options;
    const key = idempotencyKey === undefined ? randomUUID() : checkedName("idempotencyKey", idempotencyKey);
    const headers = idempotencyHeader(Buffer.from(key));
    // A retry finds the messages of a lost attempt stored. Those whose ids come from a fresh key are new all the same.
    const certainlyNew = idempotencyKey === undefined ? messages.filter(({ id }) => id === undefined).length : 0;
    const call = { method: "POST", path, headers, json: { messages }, effect: "repeatable" } as const;
    return this.#connection.call(call, async (response) => ({
      ...(await this.#read<{ messages: Message[] }>(response)),
      added: Math.max(certainlyNew, Number(response.headers["concord-added"])),
    }));
  }

  async get(person: string, id: string): Promise<Message | undefined> {
    try {
      return await this.#get<Message>(pathOf(`${P}/messages/{id}`, { person, id }));
    } catch (error) {
      // A wrong URL gives a 404 too, which must not look like a missing message.
      if (
        ConcordError.is(error) &&
        error.code === "CONCORD_NOT_FOUND" &&
        !error.message.startsWith("There is no route")
      )
        return undefined;
      throw error;
    }
  }

  async list(person: string, options: ListOptions = {}): Promise<MessagePage> {
    return this.#get(pathOf(`${P}/messages`, { person }, checked("options", ListOptions, options)));
  }

  async update(person: string, id: string, patch: MessagePatch): Promise<Message> {
    const path = pathOf(`${P}/messages/{id}`, { person, id });
    const json = checkedPatch(patch);
    // Repeating a replacement could undo another client's edit.
    const isRepeatable = Object.keys(json).every(
      (field) => ["status", "offset"].includes(field) || (field === "delta" && "offset" in json),
    );
    return this.#json({ method: "PATCH", path, json, effect: isRepeatable ? "repeatable" : "write" });
  }

  async delete(person: string, id: string): Promise<void> {
    await this.#delete(pathOf(`${P}/messages/{id}`, { person, id }), "repeatable");
  }

  async conversations(person: string, options: PageOptions = {}): Promise<Page<Conversation>> {
    return this.#get(pathOf(`${P}/conversations`, { person }, checked("options", PageOptions, options)));
  }

  async deleteConversation(person: string, conversation: string): Promise<void> {
    await this.#delete(pathOf(`${P}/conversations/{name}`, { person, name: conversation }), "write");
  }

  follow(person: string, { after, signal }: FollowOptions = {}): Following {
    const stop = new AbortController();
    const ended = signal === undefined ? stop.signal : AbortSignal.any([stop.signal, signal]);
    const first = this.#subscribe(person, after, ended);
    const started = first.then(({ headers }) => Number(headers["concord-changed"]));
    // The iteration reports the same failure, so a caller need not await this promise.
    started.catch(() => undefined);
    const events = this.#events(person, first, started, ended);
    const iterator: AsyncIterator<HistoryEvent> = {
      next: () => events.next(),
      return() {
        stop.abort();
        return events.return(undefined);
      },
    };
    return { started, [Symbol.asyncIterator]: () => iterator };
  }

  async sql(person: string, query: SqlQuery, format: SqlFormat, signal?: AbortSignal): Promise<Uint8Array> {
    const call = { path: pathOf(`${P}/sql`, { person }), json: checked("query", SqlQuery, query), signal };
    const headers = { accept: ACCEPT[format] };
    // A copy has its own buffer, so that Arrow's columns are aligned.
    const read = async (response: IncomingMessage): Promise<Uint8Array> =>
      new Uint8Array(await this.#connection.bytes(response));
    return this.#connection.call({ ...call, method: "POST", headers, effect: "read" }, read);
  }

  async upload(person: string, content: AsyncIterable<Uint8Array>, options: UploadOptions): Promise<FileInfo> {
    const path = pathOf(`${P}/files`, { person }, { name: checkedName("name", options.name), type: options.type });
    return this.#json({ method: "POST", path, content, effect: "write" });
  }

  async download(person: string, id: string): Promise<Download> {
    const response = await this.#open(pathOf(`${P}/files/{id}`, { person, id }));
    const file = JSON.parse(decodeURIComponent(String(response.headers["concord-file"]))) as FileInfo;
    return { ...file, content: this.#connection.chunks(response) };
  }

  async deleteFile(person: string, id: string): Promise<void> {
    await this.#delete(pathOf(`${P}/files/{id}`, { person, id }), "write");
  }

  async *export(person: string): AsyncGenerator<Uint8Array> {
    yield* this.#connection.chunks(await this.#open(pathOf(`${P}/export`, { person })));
  }

  async erase(person: string): Promise<void> {
    await this.#delete(pathOf(P, { person }), "write");
  }

  async people(options: PageOptions = {}): Promise<Page<PersonInfo>> {
    return this.#get(pathOf("/v1/people", {}, checked("options", PageOptions, options)));
  }

  async flush(): Promise<void> {
    await this.#connection.call({ method: "POST", path: "/v1/flush", effect: "repeatable" }, (response) =>
      this.#connection.bytes(response),
    );
  }

  async backup(target: string): Promise<BackupReport> {
    return this.#json({ method: "POST", path: "/v1/backup", json: { target }, effect: "write" });
  }

  close(): Promise<void> {
    this.#connection.close();
    return Promise.resolve();
  }

  async #subscribe(person: string, after: number | undefined, signal: AbortSignal): Promise<IncomingMessage> {
    return this.#open(pathOf(`${P}/events`, { person }, { after }), signal);
  }

  /** Reconnects for as long as failures are temporary, and resumes after the last event that the caller has taken. */
  async *#events(
    person: string,
    first: Promise<IncomingMessage>,
    started: Promise<number>,
    signal: AbortSignal,
  ): AsyncGenerator<HistoryEvent> {
    let after: number | undefined;
    const hasEnded = (): boolean => signal.aborted || (after !== undefined && this.#connection.closed.aborted);
    for (let attempt = 0, isFirst = true; !hasEnded(); attempt += 1, isFirst = false) {
      try {
        after ??= await started;
        for await (const event of this.#parse(await (isFirst ? first : this.#subscribe(person, after, signal)))) {
          if (hasEnded()) return;
          [after, attempt] = [event.data.changed, 0];
          yield event;
        }
      } catch (error) {
        if (hasEnded()) return;
        // The token file may have a new token by now. If not, the next subscription is rejected with a status.
        const hasExpired =
          ConcordError.is(error) && error.code === "CONCORD_TOKEN_INVALID" && error.details["status"] === 200;
        if (after === undefined || !ConcordError.is(error) || !(error.retryable || hasExpired)) throw error;
      }
      await this.#connection.pause(pauseMs(attempt), signal);
    }
  }

  async *#parse(response: IncomingMessage): AsyncGenerator<HistoryEvent> {
    const received: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: (message) => received.push(message) });
    const decoder = new TextDecoder();
    for await (const chunk of this.#connection.chunks(response, SILENT_STREAM_MS)) {
      parser.feed(decoder.decode(chunk, { stream: true }));
      for (const { event, data } of received.splice(0)) {
        if (event === "problem") throw problemError(200, data, "") ?? new ConcordError("CONCORD_INTERNAL");
        yield JSON.parse(data) as HistoryEvent;
      }
    }
  }

  #open(path: string, signal?: AbortSignal): Promise<IncomingMessage> {
    return this.#connection.call({ method: "GET", path, effect: "read", signal }, (response) => response);
  }

  #get<Result>(path: string): Promise<Result> {
    return this.#json({ method: "GET", path, effect: "read" });
  }

  #delete(path: string, effect: RemoteCall["effect"]): Promise<unknown> {
    return this.#connection.call({ method: "DELETE", path, effect }, (response) => this.#connection.bytes(response));
  }

  #json<Result>(call: RemoteCall): Promise<Result> {
    return this.#connection.call(call, (response) => this.#read<Result>(response));
  }

  async #read<Result>(response: IncomingMessage): Promise<Result> {
    return JSON.parse((await this.#connection.bytes(response)).toString()) as Result;
  }
}

/** Fills in a route. A name that a proxy could change goes into the query, with `-` in the path (node/adr/0035). */
function pathOf(route: string, names: Readonly<Record<string, string>>, parameters: object = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) query.set(name, String(value));
  const path = route.replace(/\{(\w+)\}/g, (_, parameter: string) => {
    const name = checkedName(parameter, names[parameter]);
    if (PLAIN_NAME.test(name)) return name;
    query.set(parameter, name);
    return "-";
  });
  return query.size === 0 ? path : `${path}?${query.toString()}`;
}

import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { problemError } from "../../../common/rejections.ts";
import { idempotencyHeader } from "../../../node/client/rest-call.ts";
import { ConcordError } from "../../../common/errors.ts";
import type {
  Appended,
  AppendOptions,
  Backend,
  Download,
  ErasureReport,
  Following,
  FollowOptions,
  SqlFormat,
  UpdateOptions,
  UploadOptions,
} from "../model/backend.ts";
import { checked, checkedMessages, checkedName, checkedPatch, checkedUpload } from "../model/input.ts";
import { type ConnectOptions, pauseMs, type RemoteCall, RemoteConnection } from "./remote-connection.ts";
import * as schema from "../model/schema.ts";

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

  async append(person: string, given: readonly schema.NewMessage[], options: AppendOptions = {}): Promise<Appended> {
    const messages = checkedMessages(given);
    const { idempotencyKey, onConflict } = checked("options", schema.AppendOptions, options);
    const path = pathOf(`${P}/messages`, { person }, { onConflict });
    const key = idempotencyKey === undefined ? randomUUID() : checkedName("idempotencyKey", idempotencyKey);
    const isKeyNeeded = idempotencyKey !== undefined || messages.some(({ id }) => id === undefined);
    const headers = isKeyNeeded ? idempotencyHeader(Buffer.from(key)) : {};
    // A retry finds the messages of a lost attempt stored. Those whose ids come from a fresh key are new all the same.
    const certainlyNew = idempotencyKey === undefined ? messages.filter(({ id }) => id === undefined).length : 0;
    const call = { method: "POST", path, headers, json: { messages }, effect: "repeatable" } as const;
    return this.#connection.call(call, async (response) => ({
      ...(await this.#read<{ messages: schema.Message[] }>(response)),
      added: Math.max(certainlyNew, Number(response.headers["concord-added"])),
    }));
  }

  async get(person: string, id: string): Promise<schema.Message | undefined> {
    try {
      return await this.#get<schema.Message>(pathOf(`${P}/messages/{id}`, { person, id }));
    } catch (error) {
      // A wrong URL gives a 404 too, which must not look like a missing message.
      if (ConcordError.is(error) && error.code === "CONCORD_NOT_FOUND" && error.details["isUnknownRoute"] !== true)
        return undefined;
      throw error;
    }
  }

  async list(person: string, options: schema.ListOptions = {}): Promise<schema.MessagePage> {
    return this.#get(pathOf(`${P}/messages`, { person }, checked("options", schema.ListOptions, options)));
  }

  async update(
    person: string,
    id: string,
    patch: schema.MessagePatch,
    options: UpdateOptions = {},
  ): Promise<schema.Message> {
    const path = pathOf(`${P}/messages/{id}`, { person, id });
    const json = checkedPatch(patch);
    // Repeating a replacement could undo another client's edit.
    const isRepeatable = Object.keys(json).every(
      (field) => ["status", "offset"].includes(field) || (field === "delta" && "offset" in json),
    );
    const headers = options.isMinimal === true ? { prefer: "return=minimal" } : {};
    return this.json({ method: "PATCH", path, headers, json, effect: isRepeatable ? "repeatable" : "write" });
  }

  async delete(person: string, id: string): Promise<void> {
    await this.send({ method: "DELETE", path: pathOf(`${P}/messages/{id}`, { person, id }), effect: "repeatable" });
  }

  async conversations(person: string, options: schema.PageOptions = {}): Promise<schema.Page<schema.Conversation>> {
    return this.#get(pathOf(`${P}/conversations`, { person }, checked("options", schema.PageOptions, options)));
  }

  async deleteConversation(person: string, conversation: string): Promise<void> {
    await this.send({
      method: "DELETE",
      path: pathOf(`${P}/conversations/{name}`, { person, name: conversation }),
      effect: "write",
    });
  }

  follow(person: string, { signal, ...start }: FollowOptions = {}): Following {
    const stop = new AbortController();
    const ended = signal === undefined ? stop.signal : AbortSignal.any([stop.signal, signal]);
    const first = this.#subscribe(person, start, ended);
    const started = first.then(({ headers }) => Number(headers["concord-changed"]));
    // The iteration reports the same failure, so a caller need not await this promise.
    started.catch(() => undefined);
    const events = this.#events(person, first, started, ended);
    const iterator: AsyncIterator<schema.HistoryEvent> = {
      next: () => events.next(),
      return() {
        stop.abort();
        return events.return(undefined);
      },
    };
    return { started, [Symbol.asyncIterator]: () => iterator };
  }

  /** Resolves when the subscription to all people has started. It does not reconnect, because it cannot resume. */
  async followAll(signal: AbortSignal): Promise<AsyncIterable<schema.HistoryEvent>> {
    return this.#parse(await this.#open("/v1/events", signal));
  }

  async sql(person: string, query: schema.SqlQuery, format: SqlFormat, signal?: AbortSignal): Promise<Uint8Array> {
    const call = { path: pathOf(`${P}/sql`, { person }), json: checked("query", schema.SqlQuery, query), signal };
    const headers = { accept: ACCEPT[format] };
    // A copy has a buffer of its own, so that Arrow's columns are aligned.
    return new Uint8Array(await this.send({ ...call, method: "POST", headers, effect: "read" }));
  }

  async upload(person: string, content: AsyncIterable<Uint8Array>, options: UploadOptions): Promise<schema.FileInfo> {
    const path = pathOf(`${P}/files`, { person }, checkedUpload(options));
    return this.json({ method: "POST", path, content, effect: "write" });
  }

  async download(person: string, id: string): Promise<Download> {
    const response = await this.#open(pathOf(`${P}/files/{id}`, { person, id }));
    const file = JSON.parse(decodeURIComponent(String(response.headers["concord-file"]))) as schema.FileInfo;
    return { ...file, content: this.#connection.chunks(response) };
  }

  async deleteFile(person: string, id: string): Promise<void> {
    await this.send({ method: "DELETE", path: pathOf(`${P}/files/{id}`, { person, id }), effect: "write" });
  }

  /** @param onStart - learns whose history the archive has */
  async *export(person: string, onStart?: (subject: Subject) => void): AsyncGenerator<Uint8Array> {
    const response = await this.#open(pathOf(`${P}/export`, { person }));
    onStart?.(subjectOf(person, response));
    yield* this.#connection.chunks(response);
  }

  async importSalt(person: string): Promise<string> {
    return (await this.#get<{ salt: string }>(pathOf(`${P}/import-salt`, { person }))).salt;
  }

  async nameOf(person: string): Promise<string> {
    const call = { method: "GET", path: pathOf(`${P}/import-salt`, { person }), effect: "read" } as const;
    return this.#connection.call(call, async (response) => {
      await this.#connection.bytes(response);
      return subjectOf(person, response).person;
    });
  }

  async erase(person: string): Promise<ErasureReport> {
    return this.#connection.call(
      { method: "DELETE", path: pathOf(P, { person }), effect: "write" },
      async (response) => {
        await this.#connection.bytes(response);
        const { "concord-erased-messages": messages, "concord-erased-files": files } = response.headers;
        const counts = messages !== undefined && { messages: Number(messages), files: Number(files) };
        return { ...subjectOf(person, response), ...counts };
      },
    );
  }

  async people(options: schema.PageOptions = {}): Promise<schema.Page<schema.PersonInfo>> {
    return this.#get(pathOf("/v1/people", {}, checked("options", schema.PageOptions, options)));
  }

  async flush(): Promise<void> {
    await this.send({ method: "POST", path: "/v1/flush", effect: "repeatable", isLong: true });
  }

  async convert(): Promise<schema.ConversionReport> {
    return this.json({ method: "POST", path: "/v1/convert", effect: "repeatable", isLong: true });
  }

  async backup(target: string): Promise<schema.BackupReport> {
    const json = checked("backup", schema.BackupRequest, { target });
    return this.json({ method: "POST", path: "/v1/backup", json, effect: "write", isLong: true });
  }

  close(): Promise<void> {
    this.#connection.close();
    return Promise.resolve();
  }

  async #subscribe(person: string, start: object, signal: AbortSignal): Promise<IncomingMessage> {
    return this.#open(pathOf(`${P}/events`, { person }, checked("options", schema.FollowStart, start)), signal);
  }

  /** Reconnects for as long as failures are temporary, and resumes after the last event that the caller has taken. */
  async *#events(
    person: string,
    first: Promise<IncomingMessage>,
    started: Promise<number>,
    signal: AbortSignal,
  ): AsyncGenerator<schema.HistoryEvent> {
    let after: number | undefined;
    const hasEnded = (): boolean => signal.aborted || (after !== undefined && this.#connection.closed.aborted);
    for (let attempt = 0, isFirst = true; !hasEnded(); attempt += 1, isFirst = false) {
      try {
        after ??= await started;
        for await (const event of this.#parse(await (isFirst ? first : this.#subscribe(person, { after }, signal)))) {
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

  async *#parse(response: IncomingMessage): AsyncGenerator<schema.HistoryEvent> {
    const received: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: (message) => received.push(message) });
    const decoder = new TextDecoder();
    for await (const chunk of this.#connection.chunks(response, SILENT_STREAM_MS)) {
      parser.feed(decoder.decode(chunk, { stream: true }));
      for (const { event, data } of received.splice(0)) {
        if (event === "problem") throw problemError(200, data, "") ?? new ConcordError("CONCORD_INTERNAL");
        yield JSON.parse(data) as schema.HistoryEvent;
      }
    }
  }

  #open(path: string, signal?: AbortSignal): Promise<IncomingMessage> {
    return this.#connection.call({ method: "GET", path, effect: "read", signal }, (response) => response);
  }

  #get<Result>(path: string): Promise<Result> {
    return this.json({ method: "GET", path, effect: "read" });
  }

  /** The commands call the routes of delivery with this method and with `json`. */
  send(call: RemoteCall): Promise<Buffer> {
    return this.#connection.call(call, (response) => this.#connection.bytes(response));
  }

  json<Result>(call: RemoteCall): Promise<Result> {
    return this.#connection.call(call, (response) => this.#read<Result>(response));
  }

  async #read<Result>(response: IncomingMessage): Promise<Result> {
    const text = (await this.#connection.bytes(response)).toString();
    return (text === "" ? undefined : JSON.parse(text)) as Result;
  }
}

/** The history that a request has reached. */
export type Subject = Pick<ErasureReport, "person" | "found" | "others">;

function subjectOf(given: string, { headers }: IncomingMessage): Subject {
  const { "concord-person": person, "concord-found": found, "concord-others": others = "[]" } = headers;
  return {
    person: person === undefined ? given : decodeURIComponent(String(person)),
    found: found !== "false",
    others: JSON.parse(decodeURIComponent(String(others))) as string[],
  };
}

/** Fills in a route. A name that a proxy could change goes into the query, with `-` in the path (node/adr/0035). */
export function pathOf(route: string, names: Readonly<Record<string, string>>, parameters: object = {}): string {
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

import { posix } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import type { Backend } from "../model/backend.ts";
import { checkedMessages } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import type { FileInfo, FileReference, Message } from "../model/schema.ts";
import { type Draft, referencesOf } from "./formats/draft.ts";
import type { Tally } from "./report.ts";
import type { Source } from "./source.ts";

/** Messages are sorted in windows of this size, which bounds the memory of an import. */
export const WINDOW_BYTES = 16 * 1024 * 1024;
/** The rest of a request is left for its envelope and for the ids of uploads. */
const BATCH_BYTES = LIMITS.requestBytes / 2;
const TYPES = `image/jpeg=jpg image/jpeg image/png image/gif image/webp video/mp4 video/quicktime=mov audio/ogg audio/ogg=opus
  audio/mpeg=mp3 audio/mp4=m4a audio/wav application/pdf text/vcard=vcf`;
const TYPE_BY_EXTENSION = new Map(
  TYPES.split(/\s+/).map((entry) => [entry.replace(/.*[/=]/, "."), entry.replace(/=.*/, "")]),
);

const hasCode = (error: unknown, ...codes: ErrorCode[]): error is ConcordError =>
  ConcordError.is(error) && codes.includes(error.code);
const isBadInput = (error: unknown): error is ConcordError =>
  hasCode(error, "CONCORD_INVALID_ARGUMENT", "CONCORD_REQUEST_TOO_LARGE", "CONCORD_NOT_FOUND");

/**
 * Retries a request while the hub is busy. An import easily reaches a rate limit, so it waits longer than a client does
 * by itself.
 */
async function withBackoff<Result>(request: () => Promise<Result>): Promise<Result> {
  for (let pauseMs = 250; ; pauseMs *= 2) {
    try {
      return await request();
    } catch (error) {
      if (pauseMs > 64_000 || !hasCode(error, "CONCORD_TOO_MANY_REQUESTS", "CONCORD_UNHEALTHY")) throw error;
      await sleep(pauseMs);
    }
  }
}

/** Sorts drafts, uploads their attachments and appends them in batches. */
export class Writer {
  readonly #backend: Backend;
  readonly #person: string;
  readonly #tally: Tally;
  readonly #findFile: Source["attachment"];
  readonly #uploads = new Map<string, FileInfo>();
  /** The paths of the uploads that no stored message refers to yet, by their ids. */
  readonly #unused = new Map<string, string>();
  /** The highest rank that was written in each recent conversation. */
  readonly #written = new Map<string | undefined, number>();
  #window: { draft: Draft; rank: number; bytes: number }[] = [];
  #bytes = 0;

  constructor(backend: Backend, person: string, tally: Tally, findFile: Source["attachment"]) {
    this.#backend = backend;
    this.#person = person;
    this.#tally = tally;
    this.#findFile = findFile;
  }

  async add(draft: Draft): Promise<void> {
    let json: string;
    try {
      // Checking here saves a request for each bad message. Files with a path are not uploaded yet.
      const files = draft.paths ? draft.message.files?.filter(({ id, url }) => id ?? url) : draft.message.files;
      checkedMessages([{ ...draft.message, files }]);
      json = JSON.stringify(draft.message);
    } catch (error) {
      if (!isBadInput(error)) throw error;
      this.#tally.problem(draft.where, error.message, 1);
      return;
    }
    // The copy has no undefined fields, and does not keep the text that it was cut from in memory.
    const message = JSON.parse(json) as Draft["message"];
    const bytes = Buffer.byteLength(json);
    this.#window.push({ draft: { ...draft, message }, bytes, rank: draft.rank ?? this.#window.at(-1)?.rank ?? 0 });
    if ((this.#bytes += bytes) >= WINDOW_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    const window = this.#window.sort((a, b) => a.rank - b.rank);
    [this.#window, this.#bytes] = [[], 0];
    if (this.#written.size > 100_000) this.#written.clear();
    let [batch, batchBytes]: [Draft[], number] = [[], 0];
    for (const [index, { draft, bytes }] of window.entries()) {
      const { conversation } = draft.message;
      if (draft.rank !== undefined && draft.rank < (this.#written.get(conversation) ?? 0)) {
        this.#tally.note(
          "The file is too large to sort, so some messages were stored after newer ones. Their times are correct.",
        );
      } else if (draft.rank !== undefined) this.#written.set(conversation, draft.rank);
      batch.push(await this.#attach(draft));
      batchBytes += bytes;
      const next = window[index + 1];
      if (next && batch.length < LIMITS.batchMessages && batchBytes + next.bytes <= BATCH_BYTES) continue;
      await this.#append(batch);
      [batch, batchBytes] = [[], 0];
      // These belong to messages that were rejected, or that the person has deleted since an earlier import.
      for (const [id, path] of this.#unused) {
        await withBackoff(() => this.#backend.deleteFile(this.#person, id));
        this.#uploads.delete(path);
      }
      this.#unused.clear();
    }
  }

  /** Replaces the files that the export contains with uploads. */
  async #attach(draft: Draft): Promise<Draft> {
    const { paths, where } = draft;
    if (paths === undefined) return draft;
    const { files: references = [], ...message } = draft.message;
    const files: FileReference[] = [];
    let stored: Message | null | undefined;
    for (const [index, reference] of references.entries()) {
      const path = paths[index];
      const file = path === undefined ? undefined : await this.#findFile(path);
      if (path === undefined) files.push(reference);
      else if (file === undefined)
        this.#tally.problem(`${where}, attachment ${path}`, "the export does not contain the file", 0);
      else {
        if (stored === undefined)
          stored = (await withBackoff(() => this.#backend.get(this.#person, message.id))) ?? null;
        if (stored) return { where, message: { ...message, files: referencesOf(stored.files ?? []) } };
        const name = reference.name ?? posix.basename(file.name);
        const type = reference.type ?? TYPE_BY_EXTENSION.get(posix.extname(name).toLowerCase());
        try {
          const cached = this.#uploads.get(path);
          const upload =
            cached ?? (await withBackoff(() => this.#backend.upload(this.#person, file.bytes(), { name, type })));
          if (!cached) this.#unused.set(upload.id, path);
          this.#uploads.set(path, upload);
          files.push(upload);
        } catch (error) {
          if (!isBadInput(error) && !hasCode(error, "CONCORD_FILE_FAILED")) throw error;
          this.#tally.problem(`${where}, attachment ${path}`, error.message, 0);
        }
      }
    }
    return { where, message: files.length > 0 ? { ...message, files } : message };
  }

  /**
   * Appends a batch. It is stored completely or not at all, so the messages of a rejected one are retried one by one.
   */
  async #append(batch: readonly Draft[]): Promise<void> {
    try {
      const input = batch.map(({ message }) => message);
      const { messages, added } = await withBackoff(() =>
        this.#backend.append(this.#person, input, { onConflict: "skip" }),
      );
      this.#tally.stored(added, batch.length - added);
      for (const [index, { where, message }] of batch.entries()) {
        const { files = [], status, text = "" } = messages[index] ?? {};
        for (const { id = "" } of files) this.#unused.delete(id);
        if (status !== "deleted" && text !== (message.text ?? "")) {
          this.#tally.problem(where, "a message with this id and another text is already stored, and was kept", 0);
        }
      }
    } catch (error) {
      if (!isBadInput(error)) throw error;
      for (const { where, message } of batch) {
        if (batch.length > 1) await this.#append([{ where, message }]);
        else if (error.code === "CONCORD_NOT_FOUND" && message.files?.some(({ id }) => id)) {
          this.#tally.problem(where, "its attachments are not in this history; import the export's ZIP to get them", 0);
          await this.#append([{ where, message: { ...message, files: message.files.filter(({ id }) => !id) } }]);
        } else this.#tally.problem(where, error.message, 1);
      }
    }
  }
}

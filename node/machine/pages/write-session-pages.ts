import type { Bytes } from "../../contract/operations.ts";
import { FIRST_ACCESS_PAGE } from "./access-pages.ts";
import { EMPTY } from "../key-range.ts";
import { CorruptPageError, type PageBytes, PageReader, type PageWriter } from "./page-bytes.ts";
import type { NumberedWrite } from "../tables/write-lists.ts";
import { KEY_DIGEST_BYTES, REQUEST_DIGEST_BYTES } from "../tables/write-records.ts";
import {
  type FrozenSessions,
  PAGE_SESSIONS,
  SESSION_WINDOW,
  sessionIn,
  type SessionPage,
  type WriteSessions,
} from "../tables/write-sessions.ts";

/**
 * A page of write sessions, numbered far above those of write records.
 *
 *     u8 format version │ u32 sessions
 *     a session: u8 place in the page │ 16 bytes digest of its id │ u53 acknowledged below │ u32 expiry, s
 *                │ u53 turn │ u32 writes
 *     a write: u53 number │ 8 bytes request digest │ u53 revision │ u32 length │ summary
 */
const SESSION_PAGE_FORMAT_VERSION = 1;
const FIRST_PAGE = 2 ** 42;

export function isSessionPage(number: number): boolean {
  return number >= FIRST_PAGE && number < FIRST_ACCESS_PAGE;
}

/** Iterates over frozen session pages. An emptied page is included too, to replace the old one. */
export class SessionPages {
  readonly #frozen: FrozenSessions;
  readonly #cleanEpoch: number;
  readonly #writer: PageWriter;
  #next = 0;

  /** Changes up to `cleanEpoch` are already checkpointed; −1 means a full checkpoint. */
  constructor(frozen: FrozenSessions, cleanEpoch: number, writer: PageWriter) {
    this.#frozen = frozen;
    this.#cleanEpoch = cleanEpoch;
    this.#writer = writer;
  }

  get isDrained(): boolean {
    return this.#next === this.#frozen.pages.length;
  }

  /** Returns the next page, or undefined at the end. */
  next(): PageBytes | undefined {
    while (!this.isDrained) {
      const number = this.#next++;
      const page = this.#frozen.pages[number];
      if (page === undefined || page.stamp <= this.#cleanEpoch) continue;
      const positions = page.turns.reduce<number[]>((taken, turn, at) => (turn === 0 ? taken : [...taken, at]), []);
      if (positions.length === 0 && this.#cleanEpoch < 0) continue;
      return { number: FIRST_PAGE + number, bytes: encode(page, positions, this.#writer) };
    }
    return undefined;
  }
}

function encode(page: SessionPage, positions: readonly number[], writer: PageWriter): Uint8Array {
  writer.u8(SESSION_PAGE_FORMAT_VERSION).u32(positions.length);
  for (const position of positions) {
    const { id, acknowledgedBelow, expiresAtSeconds, turn, writes } = sessionIn(page, position);
    writer.u8(position).raw(id).u53(acknowledgedBelow).u32(expiresAtSeconds).u53(turn).u32(writes.length);
    for (const { sequence, request, revision, summary } of writes)
      writer.u53(sequence).raw(request).u53(revision).bytes(summary);
  }
  return writer.take();
}

/** @throws CorruptPageError */
export function loadSessionPage(sessions: WriteSessions, number: number, bytes: Bytes): void {
  const reader = new PageReader(bytes, `Page ${number}`);
  reader.version(SESSION_PAGE_FORMAT_VERSION);
  const count = reader.u32();
  let free = 0;
  for (let read = 0; read < count; read += 1) {
    const position = reader.u8();
    const slot = (number - FIRST_PAGE) * PAGE_SESSIONS + position;
    if (position < free || position >= PAGE_SESSIONS || slot === 0)
      reader.fail(`has a write session at invalid position ${position}`);
    free = position + 1;
    const id = reader.raw(KEY_DIGEST_BYTES);
    if (sessions.has(id)) reader.fail("has a duplicate write session");
    const session = { id, acknowledgedBelow: reader.u53(), expiresAtSeconds: reader.u32(), turn: reader.u53() };
    if (session.turn === 0) reader.fail("has a write session that was never used");
    sessions.load(slot, { ...session, writes: readWrites(reader, session.acknowledgedBelow) });
  }
  reader.end();
}

function readWrites(reader: PageReader, acknowledgedBelow: number): NumberedWrite[] {
  let least = acknowledgedBelow;
  return reader.list(() => {
    const sequence = reader.u53();
    if (sequence < least || sequence - acknowledgedBelow >= SESSION_WINDOW)
      reader.fail(`has a write with invalid sequence number ${sequence}`);
    least = sequence + 1;
    const request = reader.raw(REQUEST_DIGEST_BYTES);
    const revision = reader.u53();
    const summary = reader.bytes();
    // Copy the bytes so that they do not keep the page in memory.
    return { sequence, request, revision, summary: summary.length === 0 ? EMPTY : summary.slice() };
  });
}

/**
 * Finishes loading a checkpoint's sessions.
 *
 * @throws CorruptPageError if their number does not match the meta
 */
export function finishSessions(sessions: WriteSessions, meta: { readonly sessions: number }): void {
  sessions.loaded();
  if (sessions.count !== meta.sessions)
    throw new CorruptPageError(`Meta declares ${meta.sessions} write sessions, but ${sessions.count} were found`);
}

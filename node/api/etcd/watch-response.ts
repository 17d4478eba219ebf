import type { WatchBatch, WatchedEvent } from "../../runtime/node-api.ts";
import { PREFIX_BYTES } from "../grpc/framing.ts";
import {
  embeddedLength,
  headerLength,
  idBytes,
  integerLength,
  keyValueLength,
  Output,
  writeHeader,
  writeKeyValue,
} from "./message-writer.ts";
import type { EventMessage, ResponseHeader, WatchResponse } from "./messages.ts";
import { keyValue } from "./responses.ts";
import { SharedItems } from "./shared-items.ts";

/** Events up to this size are copied into the message. Larger ones are sent from buffers that all watches share. */
const COPY_BYTES_MAX = 1024;

/** Changes for one watch. Many watches receive the same events, so these are encoded only once. */
export class ChangesResponse implements WatchResponse {
  readonly header: ResponseHeader;
  readonly watch_id: string;
  readonly fragment: boolean;
  readonly #batches: readonly WatchBatch[];

  constructor(header: ResponseHeader, id: string, batches: readonly WatchBatch[], fragment: boolean) {
    this.header = header;
    this.watch_id = id;
    this.fragment = fragment;
    this.#batches = batches;
  }

  /** Used by encodings other than protobuf. */
  get events(): SharedItems<EventMessage> {
    return new SharedItems(this.#batches.map(eventMessages));
  }

  /** Returns the gRPC frame, possibly in pieces. */
  frame(): Buffer | readonly Buffer[] {
    const events = this.#batches.map(eventsBytes);
    const eventBytes = events.reduce((sum, { length }) => sum + length, 0);
    const id = this.watch_id === "0" ? undefined : idBytes(this.watch_id);
    const idLength = id === undefined ? 0 : 1 + id.length;
    const length = embeddedLength(headerLength(this.header)) + idLength + (this.fragment ? 2 : 0);
    const copied = eventBytes <= COPY_BYTES_MAX;
    const output = copied ? new Output(length + eventBytes) : new Output(length, eventBytes);
    writeHeader(output, this.header);
    if (id !== undefined) output.raw(0x10, id);
    if (this.fragment) output.integer(0x38, 1);
    if (!copied) return [output.finish(), ...events];
    for (const bytes of events) output.encoded(bytes);
    return output.finish();
  }
}

function eventMessage({ event, previous }: WatchedEvent): EventMessage {
  return {
    type: event.type === "put" ? 0 : 1,
    kv: keyValue(event.row),
    ...(previous === undefined ? {} : { prev_kv: keyValue(previous) }),
  };
}

const messages = new WeakMap<WatchBatch, readonly EventMessage[]>();
const encoded = new WeakMap<WatchBatch, Buffer>();

function eventMessages(batch: WatchBatch): readonly EventMessage[] {
  return messages.getOrInsertComputed(batch, ({ events }) => events.map(eventMessage));
}

/** Encodes the event fields of a response. */
function eventsBytes(batch: WatchBatch): Buffer {
  const known = encoded.get(batch);
  if (known !== undefined) return known;
  const events = batch.events.map(eventMessage);
  const output = new Output(events.reduce((sum, message) => sum + embeddedLength(eventLength(message)), 0));
  for (const message of events) {
    output.embedded(0x5a, eventLength(message));
    output.integer(0x08, message.type);
    writeKeyValue(output, 0x12, message.kv);
    if (message.prev_kv !== undefined) writeKeyValue(output, 0x1a, message.prev_kv);
  }
  const bytes = output.finish().subarray(PREFIX_BYTES);
  encoded.set(batch, bytes);
  return bytes;
}

function eventLength({ type, kv, prev_kv: previous }: EventMessage): number {
  const length = integerLength(type) + embeddedLength(keyValueLength(kv));
  return previous === undefined ? length : length + embeddedLength(keyValueLength(previous));
}

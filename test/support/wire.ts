// Whole frames of the session protocol. The product writes and reads them one message at a time.
import { WireWriter } from "../../node/contract/wire/fields.ts";
import { readClientMessage, readFrame, writeClientMessage } from "../../node/contract/wire/requests.ts";
import { writeServerMessage } from "../../node/contract/wire/responses.ts";
import type { ClientMessage, ServerMessage } from "../../node/contract/wire/types.ts";

export function encodeClientMessages(messages: readonly ClientMessage[]): Uint8Array {
  const writer = new WireWriter();
  for (const message of messages) writeClientMessage(writer, message);
  return writer.finish();
}

/** @throws WireError if the frame or one of its messages is malformed. */
export function decodeClientMessages(frame: Uint8Array): readonly ClientMessage[] {
  return readFrame(frame, { recordsMax: frame.length, tolerant: false }).map(readClientMessage);
}

export function encodeServerMessages(messages: readonly ServerMessage[]): Uint8Array {
  const writer = new WireWriter();
  for (const message of messages) writeServerMessage(writer, message);
  return writer.finish();
}

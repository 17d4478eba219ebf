import { ByteReader, ByteWriter } from "../../node/codec/bytes.ts";
import { readCommand, writeCommand } from "../../node/codec/command.ts";
import type { Command } from "../../node/machine/commands.ts";

export function encodeCommand(command: Command): Uint8Array {
  const writer = new ByteWriter(128);
  writeCommand(writer, command);
  return writer.finish();
}

/** Byte fields are views into `bytes`. @throws CodecError */
export function decodeCommand(bytes: Uint8Array): Command {
  const reader = new ByteReader(bytes);
  const command = readCommand(reader);
  reader.end();
  return command;
}

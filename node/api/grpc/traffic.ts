import { PREFIX_BYTES } from "./framing.ts";
import type { MethodName } from "./method.ts";

/** Traffic counters for one method. Byte counts cover uncompressed messages without their prefixes. */
export class Traffic {
  readonly service: string;
  readonly name: string;
  readonly kind: MethodName["kind"];
  receivedMessages = 0;
  receivedBytes = 0;
  sentMessages = 0;
  sentBytes = 0;

  constructor({ service, name, kind }: MethodName) {
    this.service = service;
    this.name = name;
    this.kind = kind;
  }

  received(message: Buffer): void {
    this.receivedMessages += 1;
    this.receivedBytes += message.length;
  }

  /** @param frame - a message with its prefix, possibly in pieces */
  sent(frame: Buffer | readonly Buffer[]): void {
    this.sentMessages += 1;
    this.sentBytes -= PREFIX_BYTES;
    if (frame instanceof Uint8Array) this.sentBytes += frame.length;
    else for (const piece of frame) this.sentBytes += piece.length;
  }
}

import { ConcordError } from "../../node/contract/errors.ts";
import { WireError } from "../../node/contract/wire/fields.ts";
import { CodecError } from "../../node/codec/bytes.ts";
import { CorruptPageError } from "../../node/machine/pages/page-bytes.ts";

/** A decoder of bytes from outside. */
export interface FuzzTarget {
  readonly name: string;
  /** Valid ones, to begin with. */
  readonly seeds: readonly Uint8Array[];
  /** Parts that inputs are put together from, besides bytes. */
  readonly words?: readonly string[];
  /** Throws what is no refusal. */
  readonly run: (bytes: Uint8Array) => void;
}

/** Runs a decoder. That the bytes are at fault is a good answer; anything else that is thrown is a defect. */
export function rejecting<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    const atFault = [CodecError, CorruptPageError, WireError].some((rejection) => error instanceof rejection);
    if (atFault || ConcordError.is(error)) return undefined;
    throw error;
  }
}

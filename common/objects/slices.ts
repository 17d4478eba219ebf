/** Yields `length` bytes of a stream from the offset `start` on, and reads no further. */
export async function* sliced(
  bytes: AsyncIterable<Uint8Array>,
  start: number,
  length = Infinity,
): AsyncGenerator<Uint8Array> {
  let offset = 0;
  for await (const chunk of bytes) {
    const part = chunk.subarray(Math.max(0, start - offset), start + length - offset);
    if (part.length > 0) yield part;
    if ((offset += chunk.length) >= start + length) return;
  }
}

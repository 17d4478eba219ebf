import protobuf from "protobufjs/light.js";

const WIRE_TYPE = { varint: 0, sized: 2 } as const;
/** Deeper messages fail to decode anyway. This only bounds the stack. */
const DEPTH_MAX = 256;

/**
 * Counts the fields of a message and of the messages in it, without creating them. It stops above `countMax`.
 * Malformed bytes end the count: the decoder rejects them at the same place.
 */
export function countFields(type: protobuf.Type, bytes: Buffer, countMax: number): number {
  const reader = protobuf.Reader.create(bytes);
  let count = 0;
  const walk = ({ fieldsById }: protobuf.Type, end: number, depth: number): void => {
    while (reader.pos < end && count <= countMax) {
      count += 1;
      const tag = reader.uint32();
      const field = fieldsById[tag >>> 3]?.resolve();
      const isSized = (tag & 7) === WIRE_TYPE.sized;
      // The decoder reads a known field by its declared type, whatever the tag says, and so must this count.
      if (field === undefined) reader.skipType(tag & 7);
      else if (field.resolvedType instanceof protobuf.Type) {
        const length = reader.uint32();
        if (depth === DEPTH_MAX) count = Infinity;
        else walk(field.resolvedType, reader.pos + length, depth + 1);
      } else if (field.type === "bytes" || field.type === "string") reader.skipType(WIRE_TYPE.sized);
      else if (field.repeated && isSized) {
        const length = reader.uint32();
        reader.skip(length);
        count += length;
      } else reader.skipType(WIRE_TYPE.varint);
    }
  };
  try {
    walk(type, bytes.length, 0);
  } catch {
    return count;
  }
  return count;
}

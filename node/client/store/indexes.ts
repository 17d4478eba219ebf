import { INDEX_PREFIX } from "../../contract/reserved-keys.ts";
import type { DeleteOperation, PutOperation } from "../../contract/wire/types.ts";
import { bytesOf, knownOf, type Names, objectOf, unexpected, unicodeOf } from "./checks.ts";
import { op } from "./operations.ts";
import type { Path } from "./where.ts";

export interface IndexDefinition {
  /** The index covers the keys that begin with it. */
  readonly prefix: string;
  /** The place in their values that queries test. */
  readonly path: Path;
}

const DEFINITION: Names<IndexDefinition> = { prefix: true, path: true };
const NAME_BYTES_MAX = 128;
const BYTES_MAX = 1024;

/** A definition is an ordinary row, so a member would store a wrong one and only list its index as `invalid`. */
export function putIndexOf(name: string, definition: IndexDefinition): PutOperation {
  if (!/^\P{Cc}+$/u.test(unicodeOf("name", name)) || bytesOf(name).length > NAME_BYTES_MAX)
    throw unexpected("name", name, `printable text of 1 to ${NAME_BYTES_MAX} bytes`);
  const { prefix, path } = knownOf("The index", objectOf("The index", definition, "{ prefix, path }"), DEFINITION);
  for (const [field, text] of Object.entries({ prefix, path }))
    if (bytesOf(unicodeOf(field, text)).length > BYTES_MAX) throw unexpected(field, text, `at most ${BYTES_MAX} bytes`);
  if (/^[^/]|~(?![01])/.test(path)) throw unexpected("path", path, 'a JSON Pointer such as "/spec/image"');
  return op.put(INDEX_PREFIX + name, JSON.stringify({ prefix, path }), { contentType: "application/json" });
}

/** Takes any name, so that an index that is invalid for its name can be removed. */
export function deleteIndexOf(name: string): DeleteOperation {
  return op.delete({ key: INDEX_PREFIX + unicodeOf("name", name) });
}

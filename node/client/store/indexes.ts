import type { PutOperation } from "../../contract/operations.ts";
import { INDEX_PREFIX } from "../../contract/reserved-keys.ts";
import { send, type BackendOptions, type StoreBackend } from "./backend.ts";
import { bytesOf, knownOf, type Names, objectOf, unexpected, unicodeOf } from "./checks.ts";
import { op } from "./operations.ts";
import { inOwnFolder } from "./tenant-folder.ts";
import type { Path } from "./where.ts";

export interface IndexDefinition {
  /** The index covers the keys that start with this prefix. */
  readonly prefix: string;
  /** The JSON Pointer of the field to index. */
  readonly path: Path;
}

const DEFINITION: Names<IndexDefinition> = { prefix: true, path: true };
const NAME_BYTES_MAX = 128;
const BYTES_MAX = 1024;

/** A definition is an ordinary key, so a member would store an invalid one and only list its index as `invalid`. */
export function putIndexOf(name: string, definition: IndexDefinition, tenantPrefix = ""): PutOperation {
  if (!/^\P{Cc}+$/u.test(unicodeOf("name", name)) || bytesOf(name).length > NAME_BYTES_MAX)
    throw unexpected("name", name, `printable text of 1 to ${NAME_BYTES_MAX} bytes`);
  const { prefix, path } = knownOf("The index", objectOf("The index", definition, "{ prefix, path }"), DEFINITION);
  for (const [field, text] of Object.entries({ prefix, path }))
    if (bytesOf(unicodeOf(field, text)).length > BYTES_MAX) throw unexpected(field, text, `at most ${BYTES_MAX} bytes`);
  if (/^[^/]|~(?![01])/.test(path)) throw unexpected("path", path, 'a JSON Pointer such as "/spec/image"');
  return op.put(tenantPrefix + INDEX_PREFIX + name, JSON.stringify({ prefix, path }), {
    contentType: "application/json",
  });
}

/** Implements `KeyValueStore.createIndex`, and returns the revision of the definition. */
export function createIndex(
  backend: StoreBackend,
  name: string,
  definition: IndexDefinition,
  options: BackendOptions,
): Promise<number> {
  return inOwnFolder(
    backend,
    options,
    (prefixes) => prefixes.find((prefix) => definition.prefix.startsWith(prefix)),
    async (prefix) => (await send(backend, "put", putIndexOf(name, definition, prefix), options)).revision,
  );
}

/**
 * Implements `KeyValueStore.deleteIndex`. It takes any name, so that an index that is invalid for its name can be
 * removed. Administrators see the index of a tenant under the key of its definition, so that is a name too.
 */
export function deleteIndex(backend: StoreBackend, name: string, options: BackendOptions): Promise<boolean> {
  const remove = async (key: string): Promise<boolean> =>
    (await send(backend, "delete", op.delete({ key }), options)).reply.deleted > 0;
  if (unicodeOf("name", name).indexOf(INDEX_PREFIX) > 0) return remove(name);
  return inOwnFolder(
    backend,
    options,
    (prefixes) => (prefixes.length === 1 ? prefixes[0] : undefined),
    (prefix) => remove(prefix + INDEX_PREFIX + name),
  );
}

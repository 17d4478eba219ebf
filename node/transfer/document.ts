/** Recognizes the kind of a JSON or YAML document, and reads plain configuration. */
import { KEY_BYTES_MAX } from "../contract/rest-limits.ts";
import { readConsul, readEtcd, readListing, readPuts } from "./dumps.ts";
import { encodeText, type Input, type InputEntry, inputError, type Locate, quote } from "./entry.ts";
import { MARKER, readExport } from "./export-file.ts";
import { formatJson, type Mapping, type Tree } from "./tree.ts";

/** @param depth - for plain configuration: see `readConfig` */
export function readDocument(tree: Tree, locate: Locate, depth?: number): Input {
  const field = (parent: Tree | undefined, name: string): Tree | undefined =>
    parent?.kind === "mapping" ? parent.members.get(name)?.[1] : undefined;
  const first = (list: Tree | undefined): Tree | undefined => (list?.kind === "list" ? list.items[0] : undefined);
  const has = (...names: readonly string[]): boolean => names.every((name) => field(tree, name) !== undefined);
  if (has(MARKER)) return readExport(tree, locate);
  // Other lists have the fields Key and Value too, such as the tags of AWS, and their values are not base64.
  const isOfApi = (item: Tree | undefined): boolean =>
    field(item, "Key") !== undefined && (field(item, "ModifyIndex") ?? field(item, "Flags")) !== undefined;
  if (
    tree.kind === "list" &&
    (tree.items.length === 0 || field(first(tree), "key") !== undefined || isOfApi(first(tree)))
  )
    return readConsul(tree, locate);
  if (field(tree, "kvs")?.kind === "list" || field(field(tree, "header"), "cluster_id") !== undefined)
    return readEtcd(tree, locate);
  if (has("items", "revision") || has("key", "modRevision")) return readListing(tree, locate);
  const success = field(tree, "success");
  const isEmptyTxn = success?.kind === "list" && success.items.length === 0;
  if (isEmptyTxn || has("compare", "success") || field(first(success), "put") !== undefined)
    return readPuts(tree, locate);
  const config = readConfig(tree, locate, depth);
  if (!isOfApi(field(first(field(tree, "Results")), "KV"))) return config;
  return {
    ...config,
    warnings: [
      "The file is read as configuration. To import the keys of this Consul transaction, pass --format consul",
    ],
  };
}

/**
 * Joins nested names with slashes. A scalar is stored as it was written, and anything else as JSON.
 *
 * @param depth - the number of levels that become parts of keys
 */
export function readConfig(tree: Tree, locate: Locate, depth = Infinity): Input {
  if (tree.kind !== "mapping")
    throw inputError(
      locate(tree.at),
      "expected names with values, such as port: 8080. To store the file as one value, use concord put --file" +
        (tree.kind === "list" ? ". For keys from Consul, pass --format consul, or use consul kv export" : ""),
    );
  const entries: InputEntry[] = [];
  const flatten = ({ members }: Mapping, parent: string, level: number): void => {
    for (const [{ text: name, at }, value] of members.values()) {
      const path = parent + name;
      if (path.length > KEY_BYTES_MAX)
        throw inputError(locate(at), `the key ${quote(path)} is longer than ${KEY_BYTES_MAX} bytes. Shorten it`);
      if (value.kind === "mapping" && value.members.size > 0 && level < depth) flatten(value, `${path}/`, level + 1);
      else {
        const text = value.kind === "scalar" ? value.text : formatJson(value, "compact");
        entries.push({ key: encodeText(path, at, locate), value: encodeText(text, at, locate), at });
      }
    }
  };
  flatten(tree, "", 1);
  return { kind: "config", entries, locate };
}

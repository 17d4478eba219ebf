/** The file formats of the command line, and how they are recognized. */
import { basename } from "node:path";
import { usageError } from "../../common/errors.ts";
import { decodeText } from "../../common/text/file-text.ts";
import { readConfig, readDocument } from "./document.ts";
import { readConsul, readEtcd, writeConsul, writeEtcd } from "./dumps.ts";
import { type Entry, type Input, inputError, quote } from "./entry.ts";
import { type DialectName, DIALECTS } from "./env-dialects.ts";
import { readEnv } from "./env-reader.ts";
import { writeEnv } from "./env.ts";
import { MARKER, writeJson } from "./export-file.ts";
import { readProperties } from "./properties.ts";
import { parseJsonFile } from "./tree.ts";
import { parseYamlFile, writeYaml } from "./yaml.ts";

type Writer = (entries: readonly Entry[], prefix: Uint8Array) => Iterable<string>;

export const WRITERS = {
  json: writeJson,
  yaml: writeYaml,
  env: writeEnv,
  consul: writeConsul,
  etcd: writeEtcd,
} as const satisfies Record<string, Writer>;

export type FileFormat = keyof typeof WRITERS;
export const FORMATS = ["folder", ...Object.keys(WRITERS)];
export const IMPORT_FORMATS = [...FORMATS, "config", "properties", ...Object.keys(DIALECTS)];

/** A file is parsed as one string, and V8 has none longer than 512 MiB. */
export const FILE_BYTES_MAX = 500 * 1024 * 1024;

export interface ReadOptions {
  /** `config` reads JSON or YAML as plain configuration, even if it resembles another format. */
  readonly format?: FileFormat | "config" | "properties" | DialectName | undefined;
  readonly depth?: number | undefined;
  /** The number of a document in a YAML or `.properties` file, counted from 1. */
  readonly document?: number | undefined;
}

export function formatOfName(path: string): "json" | "yaml" | "env" | undefined {
  const name = basename(path).toLowerCase();
  if (/\.jsonc?$/.test(name)) return "json";
  if (/\.ya?ml$/.test(name)) return "yaml";
  return /\.env$|^\.env\./.test(name) ? "env" : undefined;
}

/** Looks at the first line that is not a comment. */
function formatOfText(text: string): "json" | "yaml" | "env" {
  const line = /^[ \t]*([^\s#].{0,2000})/m.exec(text)?.[1];
  if (line === undefined) return text.startsWith("# concord:") ? "env" : "yaml";
  if (/^(?:[[{]|\/[/*])/.test(line)) return "json";
  return /^(?:export\s+)?[^\s:=]+\s*=/.test(line) ? "env" : "yaml";
}

/** An export can have any name, so it is recognized by its contents. */
function isProperties(text: string, path = ""): boolean {
  const isExport = formatOfText(text) === "json" || new RegExp(`^(?:# concord: \\{")?${MARKER}"?:`, "m").test(text);
  return /\.properties$/i.test(path) && !isExport;
}

const isDialect = (format: string | undefined): format is DialectName => Object.hasOwn(DIALECTS, format ?? "");

export function noDocuments(): Error {
  return usageError("--document applies only to a YAML or .properties file. Omit it, or pass --format yaml");
}

/** @param path - undefined for standard input */
export function readFile(bytes: Uint8Array, path: string | undefined, options: ReadOptions = {}): Input {
  const { format, depth, document } = options;
  const name = path === undefined ? "standard input" : quote(path);
  const text = decodeText(bytes, `Cannot import ${name}: it`, "CONCORD_INVALID_ARGUMENT");
  if (text.trim() === "") throw inputError(name, "it is empty. Check the command that wrote it");
  if (format === undefined ? isProperties(text, path) : format === "properties")
    return readProperties(text, name, { document, isDetected: format === undefined });
  const isSyntax = format === "json" || format === "yaml" || format === "env";
  const syntax = isSyntax ? format : isDialect(format) ? "env" : (formatOfName(path ?? "") ?? formatOfText(text));
  if (document !== undefined && syntax !== "yaml") throw noDocuments();
  if (isDialect(format)) return readEnv(text, name, format);
  if (syntax === "env" && (format ?? "env") === "env") return readEnv(text, name);
  const { tree, locate } = syntax === "json" ? parseJsonFile(text, name) : parseYamlFile(text, name, document);
  if (format === "consul") return readConsul(tree, locate);
  if (format === "etcd") return readEtcd(tree, locate);
  return (format === "config" ? readConfig : readDocument)(tree, locate, depth);
}

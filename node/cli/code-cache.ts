/**
 * Loads the executable's CommonJS bundles with a V8 code cache that is saved after they have run. Node.js creates its
 * own cache before a module runs, so each start would compile every function that it calls: see adr/0070.
 */
import { isAscii } from "node:buffer";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";

/** A server saves its code after its first requests, because it may be killed before it exits. */
const SAVE_DELAY_MS = 2_000;
/** A cache file starts with a checksum of the source and the code. V8 checks only the length of the source. */
const CHECKSUM_BYTES = 4;
/** The position of the hash of V8's flags in the header of its cached data. */
const FLAGS_HASH = { start: 12, end: 16 } as const;
/** Unlike the subfolder of Node.js, this one has no user id in its name, so every user can read the image's cache. */
const SUBFOLDER = `concord-${process.version}-${process.arch}`;

/** Returns the exports of a bundle's entry file. The launcher passes a `cacheFolder` only if it can be trusted. */
export function loadBundle(entry: string, cacheFolder: string | undefined): unknown {
  const directory = dirname(entry);
  const requireOutside = createRequire(entry);
  const cache = cacheFolder === undefined ? undefined : new CodeCache(join(cacheFolder, SUBFOLDER));
  const modules = new Map<string, { exports: unknown }>();
  const load = (name: string): unknown => {
    if (cache === undefined || !name.startsWith("./")) return requireOutside(name);
    const loaded = modules.get(name);
    if (loaded !== undefined) return loaded.exports;
    const path = join(directory, name);
    const run = cache.compile(path).runInThisContext() as (...parameters: unknown[]) => void;
    const created = { exports: {} };
    modules.set(name, created);
    try {
      run(created.exports, load, created, path, directory);
    } catch (error) {
      modules.delete(name);
      throw error;
    }
    return created.exports;
  };
  // Bundled packages also use properties of `require`, such as `cache`.
  Object.assign(load, requireOutside);
  return load(`./${basename(entry)}`);
}

interface Unsaved {
  readonly file: string;
  readonly script: Script;
  readonly sourceChecksum: number;
  /** Cached data of an empty script, with the flags that V8 had when the file was loaded. */
  readonly header: Buffer;
}

class CodeCache {
  readonly #directory: string;
  readonly #unsaved: Unsaved[] = [];

  constructor(directory: string) {
    this.#directory = directory;
    process.once("exit", () => this.#saveAll());
  }

  compile(path: string): Script {
    const bytes = readFileSync(path);
    const sourceChecksum = crc32(bytes);
    const file = join(this.#directory, `${basename(path)}-${crc32(path).toString(16)}`);
    const cachedData = readCode(file, sourceChecksum);
    const source = bytes.toString(isAscii(bytes) ? "latin1" : "utf8");
    const wrapped = `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
    const script = new Script(wrapped, { filename: path, cachedData });
    if (cachedData === undefined || script.cachedDataRejected === true) {
      if (this.#unsaved.length === 0) setTimeout(() => this.#saveAll(), SAVE_DELAY_MS).unref();
      this.#unsaved.push({ file, script, sourceChecksum, header: new Script("").createCachedData() });
    }
    return script;
  }

  #saveAll(): void {
    for (const unsaved of this.#unsaved.splice(0)) {
      try {
        saveCode(unsaved);
      } catch {
        // The cache is optional, and its file system may be full or read-only.
      }
    }
  }
}

function readCode(file: string, sourceChecksum: number): Buffer | undefined {
  try {
    const bytes = readFileSync(file);
    const code = bytes.subarray(CHECKSUM_BYTES);
    return bytes.readUInt32LE() === crc32(code, sourceChecksum) ? code : undefined;
  } catch {
    return undefined;
  }
}

function saveCode({ file, script, sourceChecksum, header }: Unsaved): void {
  const temporary = `${file}.${process.pid}`;
  try {
    // On a read-only file system, this fails before any time is spent on serializing.
    if (!existsSync(dirname(file))) mkdirSync(dirname(file), { mode: 0o700 });
    writeFileSync(temporary, "", { flag: "wx", mode: 0o600 });
    const code = script.createCachedData();
    // Concord changes flags of the garbage collector as it runs. They do not affect bytecode, but V8 would reject it.
    header.copy(code, FLAGS_HASH.start, FLAGS_HASH.start, FLAGS_HASH.end);
    const checksum = Buffer.alloc(CHECKSUM_BYTES);
    checksum.writeUInt32LE(crc32(code, sourceChecksum));
    writeFileSync(temporary, Buffer.concat([checksum, code]));
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

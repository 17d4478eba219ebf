import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import type { IncomingHttpHeaders } from "node:http";
import { extname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { ConcordError } from "./errors.ts";
import { packagePath } from "./package.ts";

export const PAGE = "index.html";

export const CONTENT_TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".txt": "text/plain; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** Headers for everything under `/console/`. HSTS is omitted because it would apply to every port of the host. */
export const CONSOLE_HEADERS = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; "),
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
} as const;

/** Scripts, styles and images have a content hash in their names, so they are immutable. */
const HASHED = /-[\w-]+\.(js|css|svg)$/;

export interface FileResponse {
  readonly status: 200 | 304;
  readonly headers: Readonly<Record<string, string>>;
  /** Also set for 304, which reports its length without sending it. */
  readonly body: Buffer;
}

interface BuiltFile {
  readonly type: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer | undefined;
}

/**
 * Serves the built console, for members and for `concord console`. The first request loads the whole directory, so the
 * page and its scripts come from one build. A requested name is only a map key, never part of a path.
 */
export class ConsoleFiles {
  readonly #folder: string;
  #files: Promise<ReadonlyMap<string, BuiltFile>> | undefined;

  constructor(folder = packagePath("dist/console")) {
    this.#folder = folder;
  }

  /** @throws ConcordError `CONCORD_NOT_FOUND` if the file or the build does not exist. */
  async respond(name: string, request: IncomingHttpHeaders): Promise<FileResponse> {
    const file = (await this.#read()).get(name);
    if (file === undefined) throw new ConcordError("CONCORD_NOT_FOUND", "The console has no such file");
    const gzipped = acceptsGzip(request["accept-encoding"]) ? file.gzipped : undefined;
    const headers = {
      ...CONSOLE_HEADERS,
      "content-type": file.type,
      "cache-control": HASHED.test(name) ? "public, max-age=31536000, immutable" : "no-cache",
      // The ETag is weak because it covers both encodings.
      etag: `W/${file.etag}`,
      vary: "accept-encoding",
      ...(gzipped === undefined ? {} : { "content-encoding": "gzip" }),
    };
    const isCached = request["if-none-match"]?.includes(file.etag) === true;
    return { status: isCached ? 304 : 200, headers, body: gzipped ?? file.plain };
  }

  /** Failures are not cached, so a console that is built later is served without a restart. */
  #read(): Promise<ReadonlyMap<string, BuiltFile>> {
    this.#files ??= readBuild(this.#folder).catch((error: unknown) => {
      this.#files = undefined;
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? notBuilt() : error;
    });
    return this.#files;
  }
}

async function readBuild(folder: string): Promise<ReadonlyMap<string, BuiltFile>> {
  const names = await readdir(folder);
  if (!names.includes(PAGE)) throw notBuilt();
  const files = new Map<string, BuiltFile>();
  // Read sequentially, because the same thread pool writes the log.
  for (const name of new Set(names.map((each) => each.replace(/\.gz$/, "")))) {
    const type = CONTENT_TYPES[extname(name)];
    if (type === undefined) continue;
    const gzipped = names.includes(`${name}.gz`) ? await readFile(join(folder, `${name}.gz`)) : undefined;
    // To save space, the npm package has only the compressed copies of scripts and styles.
    const plain =
      gzipped === undefined || names.includes(name) ? await readFile(join(folder, name)) : gunzipSync(gzipped);
    const etag = `"${createHash("sha256").update(plain).digest("hex").slice(0, 32)}"`;
    files.set(name, { type, etag, plain, gzipped });
  }
  return files;
}

function notBuilt(): ConcordError {
  return new ConcordError("CONCORD_NOT_FOUND", "The console is not built. Run npm run build:console in the checkout");
}

function acceptsGzip(header = ""): boolean {
  return header.split(",").some((each) => /^\s*gzip\s*($|;(?!\s*q=0(\.0*)?\s*$))/i.test(each));
}

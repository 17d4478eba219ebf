import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { Type } from "typebox";
import { ConcordError } from "../../../common/errors.ts";
import { packagePath } from "../../../common/package.ts";
import { endpoint, type EndpointResponse, type Endpoint } from "./endpoint.ts";

/**
 * The REST API reference: Swagger UI over `/api/openapi.json`. The build copies its files, because its package sends
 * telemetry when it is installed.
 */
const PAGE = `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8" />
    <title>Concord</title>
    <link rel="stylesheet" href="/api/docs/swagger-ui.css" />
    <script src="/api/docs/swagger-ui-bundle.js" defer></script>
    <script src="/api/docs/start.js" defer></script>
  </head>
  <body>
    <div id="docs"></div>
  </body>
</html>
`;
const START = `SwaggerUIBundle({ url: "/api/openapi.json", dom_id: "#docs", deepLinking: true });\n`;

const TEXT = "text/html; charset=utf-8";
const SCRIPT = "text/javascript; charset=utf-8";
const STYLE = "text/css; charset=utf-8";
const FILES = { "swagger-ui.css": STYLE, "swagger-ui-bundle.js": SCRIPT, "start.js": SCRIPT } as const;
type FileName = keyof typeof FILES;

/** The page may load from and connect to this origin only. Swagger UI needs inline styles. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");
const MAX_AGE_SECONDS = 3600;

const loaded = new Map<FileName, Buffer>();

export const docs: Endpoint = endpoint({
  id: "getDocs",
  method: "GET",
  path: "/api/docs",
  summary: "This API reference as a web page (Swagger UI)",
  responses: [{ description: "The page", content: { [TEXT]: Type.String() } }],
  handle: (exchange) => exchange.sendBytes(Buffer.from(PAGE), headersOf(TEXT)),
});

export const docsFile: Endpoint = endpoint({
  id: "getDocsFile",
  method: "GET",
  path: "/api/docs/{file}",
  summary: "Scripts and styles of the API reference page",
  parameters: {
    file: { description: "Name of the file", schema: Type.Enum(Object.keys(FILES)) },
  },
  responses: [fileResponse()],
  problems: ["CONCORD_NOT_FOUND"],
  handle(exchange, { path }) {
    const name = path.file.toString("latin1");
    if (!isFile(name)) throw new ConcordError("CONCORD_NOT_FOUND", "The documentation has no such file");
    exchange.sendBytes(read(name), headersOf(FILES[name]));
  },
});

function fileResponse(): EndpointResponse {
  return { description: "The file", content: { [SCRIPT]: Type.String(), [STYLE]: Type.String() } };
}

function isFile(name: string): name is FileName {
  return Object.hasOwn(FILES, name);
}

function headersOf(contentType: string): Readonly<Record<string, string>> {
  return {
    "content-type": contentType,
    "content-security-policy": POLICY,
    "cache-control": `public, max-age=${MAX_AGE_SECONDS}`,
  };
}

function read(name: FileName): Buffer {
  return loaded.getOrInsertComputed(name, () => (name === "start.js" ? Buffer.from(START) : readPackaged(name)));
}

function readPackaged(name: FileName): Buffer {
  try {
    return gunzipSync(readFileSync(packagePath(`dist/swagger-ui/${name}.gz`)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw new ConcordError("CONCORD_NOT_FOUND", "The API reference is not built. Run npm run build in the checkout");
  }
}

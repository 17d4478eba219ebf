import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { ROOT } from "./root.ts";

const SWAGGER_FILES = [
  "swagger-ui.css",
  "swagger-ui-bundle.js",
  "swagger-ui-bundle.js.LICENSE.txt",
  "LICENSE",
  "NOTICE",
];

/** Copies the viewer that members serve at /api/docs, with its script and style compressed. Returns the source files. */
export function copySwaggerUi(): string[] {
  const folder = join(ROOT, "dist/swagger-ui");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  return SWAGGER_FILES.map((name) => {
    const source = join(ROOT, "node_modules/swagger-ui-dist", name);
    if (/\.(css|js)$/.test(name)) writeFileSync(join(folder, `${name}.gz`), gzipSync(readFileSync(source)));
    else writeFileSync(join(folder, name), readFileSync(source));
    return source;
  });
}

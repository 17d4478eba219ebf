import { cpSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./root.ts";

const SWAGGER_FILES = [
  "swagger-ui.css",
  "swagger-ui-bundle.js",
  "swagger-ui-bundle.js.LICENSE.txt",
  "LICENSE",
  "NOTICE",
];

/** Copies the viewer that members serve at /api/docs, and returns the source files. */
export function copySwaggerUi(): string[] {
  return SWAGGER_FILES.map((name) => {
    const source = join(ROOT, "node_modules/swagger-ui-dist", name);
    cpSync(source, join(ROOT, "dist/swagger-ui", name));
    return source;
  });
}

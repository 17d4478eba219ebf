// Builds everything in dist/ except the type declarations.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildLibrary, buildProgram } from "./bundle.ts";
import { buildConsole } from "./console.ts";
import { licenceTexts, packageFolders, packageInfo } from "./licences.ts";
import { buildSbom, type LockedPackages } from "./sbom.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const SWAGGER_FILES = [
  "swagger-ui.css",
  "swagger-ui-bundle.js",
  "swagger-ui-bundle.js.LICENSE.txt",
  "LICENSE",
  "NOTICE",
];

/** Copies the viewer that members serve at /api/docs, and returns the source files. */
function copySwaggerUi(): string[] {
  return SWAGGER_FILES.map((name) => {
    const source = join(ROOT, "node_modules/swagger-ui-dist", name);
    cpSync(source, join(ROOT, "dist/swagger-ui", name));
    return source;
  });
}

const modules = [await buildProgram(), await buildLibrary(), await buildConsole(), copySwaggerUi()].flat();
const folders = packageFolders(modules);
const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as { packages: LockedPackages };

const sbom = buildSbom(packageInfo(ROOT), folders.map(packageInfo), packages);
writeFileSync(join(ROOT, "dist/concord.cdx.json"), `${JSON.stringify(sbom, null, 2)}\n`);
const notices = ["Concord includes code of the following packages.", ...licenceTexts(folders)];
writeFileSync(join(ROOT, "dist/THIRD-PARTY-NOTICES.txt"), `${notices.join(`\n\n${"-".repeat(80)}\n\n`)}\n`);

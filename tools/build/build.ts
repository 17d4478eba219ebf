// Builds everything in dist/ except the type declarations.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withBuildLock } from "./build-lock.ts";
import { buildProgram } from "./bundle.ts";
import { buildConsole } from "./console.ts";
import { buildLibrary } from "./library.ts";
import { licenceNotices, packageFolders, packageInfo } from "./licences.ts";
import { buildSbom, type LockedPackages } from "./sbom.ts";
import { copySwaggerUi } from "./swagger-ui.ts";
import { ROOT } from "./root.ts";

const modules = await withBuildLock(async () =>
  [await buildProgram(), await buildLibrary(), await buildConsole(), copySwaggerUi()].flat(),
);
const folders = packageFolders(modules);
const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as { packages: LockedPackages };

const sbom = buildSbom(packageInfo(ROOT), folders.map(packageInfo), packages);
writeFileSync(join(ROOT, "dist/concord.cdx.json"), `${JSON.stringify(sbom, null, 2)}\n`);
writeFileSync(join(ROOT, "dist/THIRD-PARTY-NOTICES.txt"), licenceNotices(folders));

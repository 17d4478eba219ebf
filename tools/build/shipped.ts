// The files that the image and the archives take from a built checkout. Each adds Node.js and the native packages.
import { cpSync, globSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./root.ts";

const SHIPPED: readonly string[] = [
  "package.json",
  "LICENSE",
  "dist/program",
  "dist/library",
  "dist/console",
  "dist/hub-console",
  "dist/swagger-ui",
  "dist/concord.cdx.json",
  "dist/THIRD-PARTY-NOTICES.txt",
  "node/cli/concord.js",
  "node/api/etcd/*.proto",
  "hub/api/hub.proto",
  "hub/api/grpc/reflection.proto",
];

/** Copies the files into a folder, in the layout of the checkout. */
export function copyShipped(folder: string): void {
  for (const pattern of SHIPPED) {
    const paths = globSync(pattern, { cwd: ROOT });
    if (paths.length === 0) throw new Error(`The checkout has no ${pattern}. Run npm run build.`);
    for (const path of paths) cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  }
}

if (import.meta.main) {
  const [folder] = process.argv.slice(2);
  if (folder === undefined) throw new Error("Usage: node tools/build/shipped.ts FOLDER");
  copyShipped(folder);
}

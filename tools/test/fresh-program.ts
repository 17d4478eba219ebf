import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildConsole } from "../build/console.ts";
import { buildLibrary, buildProgram } from "../build/bundle.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const SOURCES = ["node", "operator", "hub", "package-lock.json", "tools/build/bundle.ts", "tools/build/console.ts"];

/** Before the tests: the executable, the library and the console that they use are those of the sources. */
export async function setup(): Promise<void> {
  const changed = Math.max(...SOURCES.map(newest));
  if (changed > modifiedAt("dist/program/hub.js")) await buildProgram();
  if (changed > modifiedAt("dist/library/history.js")) await buildLibrary();
  if (changed > modifiedAt("dist/console/index.html")) await buildConsole();
}

function newest(path: string): number {
  if (!statSync(join(ROOT, path)).isDirectory()) return modifiedAt(path);
  const names = readdirSync(join(ROOT, path), { recursive: true, encoding: "utf8" });
  return Math.max(
    ...names.filter((name) => /\.(tsx?|json|css|html|svg)$/.test(name)).map((name) => modifiedAt(join(path, name))),
  );
}

function modifiedAt(path: string): number {
  return statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

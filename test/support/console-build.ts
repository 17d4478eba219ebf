import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

export const CONSOLE_BUILD = {
  "index.html": '<!doctype html><script src="./app-3f2a9c1d.js"></script>',
  "app-3f2a9c1d.js": "document.title = 'Concord';",
  "licences.txt": "MIT",
} as const;

/** Writes a minimal console with the layout of the real build, and returns the folder. */
export function writeConsoleBuild(folder: string): string {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(CONSOLE_BUILD)) {
    writeFileSync(join(folder, name), text);
    writeFileSync(join(folder, `${name}.gz`), gzipSync(text));
  }
  return folder;
}

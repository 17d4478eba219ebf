import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Finds a program that a test can do without. Undefined if it is not on the PATH. */
export function programPath(name: string): string | undefined {
  const folders = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => folder !== "");
  return folders.map((folder) => join(folder, name)).find(existsSync);
}

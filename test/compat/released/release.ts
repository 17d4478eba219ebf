import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Exchange } from "./replay.ts";

const FOLDER = import.meta.dirname;

/**
 * The recorded data of a release, and for the last one also its programs. Its folder is named after its version and, if
 * needed, its commit.
 */
export class Release {
  readonly version: string;

  constructor(version: string) {
    this.version = version;
  }

  static all(): readonly Release[] {
    const folders = readdirSync(FOLDER, { withFileTypes: true }).filter((entry) => entry.isDirectory());
    return folders.map(({ name }) => new Release(name));
  }

  /** Returns the release from which users upgrade to the current version. */
  static last(): Release {
    return Release.all().reduce((a, b) => (a.isAtLeast(b.version) ? a : b));
  }

  isAtLeast(version: string): boolean {
    return this.version.localeCompare(version, "en", { numeric: true }) >= 0;
  }

  /** The newest machine version that the release runs. */
  get machineVersion(): number {
    return (this.json("release.json") as { readonly machineVersion?: number }).machineVersion ?? 1;
  }

  /** When the recording ended. Releases before 0.7.0 have no such time, because their TTLs pause during a stop. */
  get timeMs(): number | undefined {
    return (this.json("release.json") as { readonly timeMs?: number }).timeMs;
  }

  path(...parts: readonly string[]): string {
    return join(FOLDER, this.version, ...parts);
  }

  /** Returns whether the record has this file. Earlier releases lack the files of later features. */
  has(name: string): boolean {
    return existsSync(this.path(name));
  }

  text(...parts: readonly string[]): string {
    return readFileSync(this.path(...parts), "utf8");
  }

  json(name: string): unknown {
    return JSON.parse(this.text(name));
  }

  /** Extracts a recorded archive, such as `data/stopped`, into a new directory. */
  unpack(name: string, directory: string): void {
    mkdirSync(directory);
    execFileSync("tar", ["-xzf", this.path(`${name}.tar.gz`), "-C", directory]);
  }

  exchanges<Request, Reply>(name: string): readonly Exchange<Request, Reply>[] {
    const lines = this.text(name).trimEnd().split("\n");
    return lines.map((line) => JSON.parse(line) as Exchange<Request, Reply>);
  }
}

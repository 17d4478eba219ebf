// Installs Node.js and the native packages for any platform. npm checks each download against its pinned hash.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { OUTSIDE } from "../build/bundle.ts";
import { ROOT } from "../build/root.ts";
import type { Platform } from "./platforms.ts";
import { run } from "./run.ts";

interface Locked {
  readonly version: string;
  readonly integrity?: string;
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
  readonly libc?: readonly string[];
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

type Pinned = Omit<Platform["node"], "name">;

/** Only systemd's notifications need this package, and Concord runs `systemd-notify` if it cannot load it. */
const NOTIFIER = "node-unix-socket";

/** Fills `node_modules` in the folder. */
export function installPackages(platform: Platform, folder: string): void {
  const { name, ...node } = platform.node;
  const pinned = [...nativePackages(platform), [name, node] as const];
  const manifest = { dependencies: Object.fromEntries(pinned.map(([each, { version }]) => [each, version])) };
  const packages = { "": manifest, ...Object.fromEntries(pinned.map(([each, pin]) => [`node_modules/${each}`, pin])) };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(folder, "package-lock.json"), JSON.stringify({ lockfileVersion: 3, packages }));
  const flags = ["--ignore-scripts", "--no-bin-links", "--prefer-offline", "--no-audit", "--no-fund"];
  run("npm", "ci", `--prefix=${folder}`, "--loglevel=error", ...flags);
}

/** Returns the packages that the program loads from `node_modules`, with the versions in package-lock.json. */
export function nativePackages({ os, cpu }: Platform): Map<string, Pinned> {
  const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
    readonly packages: Readonly<Record<string, Locked>>;
  };
  const fits = (allowed: readonly string[] | undefined, value: string): boolean => allowed?.includes(value) ?? true;
  const names = new Set(os === "linux" ? [...OUTSIDE, NOTIFIER] : OUTSIDE);
  const pinned = new Map<string, Pinned>();
  // The iteration of a set includes what is added to it meanwhile.
  for (const name of names) {
    const entry = packages[`node_modules/${name}`];
    if (entry === undefined) throw new Error(`package-lock.json has no ${name}. Run npm install.`);
    if (!fits(entry.os, os) || !fits(entry.cpu, cpu) || !fits(entry.libc, "glibc")) continue;
    const { version, integrity, dependencies, optionalDependencies } = entry;
    if (integrity !== undefined) pinned.set(name, { version, integrity });
    else if (!name.startsWith(NOTIFIER)) throw new Error(`package-lock.json has no hash for ${name}. Reinstall it.`);
    for (const each of Object.keys({ ...dependencies, ...optionalDependencies })) names.add(each);
  }
  return pinned;
}

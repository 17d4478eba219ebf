import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../support/folder.ts";
import type { Prng } from "../../support/prng.ts";
import { SIM_SECTOR_BYTES as SECTOR } from "../../support/simulated/file.ts";

/** The content of a directory by relative path, with parents first. Images share their bytes, so never change them. */
export type Image = ReadonlyMap<string, Uint8Array | "directory">;

export interface Flip {
  readonly path: string;
  readonly offset: number;
  readonly bit: number;
  readonly image: Image;
}

/** Creates a directory in memory if possible, where syncs cost nothing. */
export function scratchDirectory(): string {
  return temporaryFolder({ inMemory: true });
}

export function readImage(directory: string, ignore?: RegExp): Image {
  const image = new Map<string, Uint8Array | "directory">();
  const visit = (parent: string): void => {
    for (const entry of readdirSync(join(directory, parent), { withFileTypes: true })) {
      const path = join(parent, entry.name);
      if (ignore?.test(path) === true) continue;
      if (entry.isFile()) image.set(path, readFileSync(join(directory, path)));
      if (!entry.isDirectory()) continue;
      image.set(path, "directory");
      visit(path);
    }
  };
  visit("");
  return image;
}

/** Replaces the content of a directory. */
export function writeImage(image: Image, directory: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
  for (const [path, content] of image) {
    if (content === "directory") mkdirSync(join(directory, path), { mode: 0o700 });
    else writeFileSync(join(directory, path), content, { mode: 0o600 });
  }
}

/** Returns the paths at which two images differ. */
export function differences(one: Image, other: Image): string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((path) => {
    const [a, b] = [one.get(path), other.get(path)];
    return typeof a === "object" && typeof b === "object" ? Buffer.compare(a, b) !== 0 : a !== b;
  });
}

/** Flips a random bit in a file's first `within` bytes. Nine flips in ten avoid the sectors that hold only zeros. */
export function flipBit(image: Image, path: string, prng: Prng, within = Infinity): Flip {
  const content = image.get(path);
  if (typeof content !== "object" || content.length === 0) throw new Error(`"${path}" has no bit to flip`);
  const zeros = new Uint8Array(SECTOR);
  const all = Array.from(
    { length: Math.ceil(Math.min(within, content.length) / SECTOR) },
    (_, sector) => sector * SECTOR,
  );
  const used = all.filter((start) => Buffer.compare(content.subarray(start, start + SECTOR), zeros) !== 0);
  const start = prng.pick(used.length > 0 && prng.chance(0.9) ? used : all);
  const offset = start + prng.below(Math.min(SECTOR, content.length - start));
  const bit = prng.below(8);
  return { path, offset, bit, image: new Map(image).set(path, content.with(offset, content[offset]! ^ (1 << bit))) };
}

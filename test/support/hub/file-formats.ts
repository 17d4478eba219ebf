import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parquetMetadata } from "hyparquet";
import type { KeyValueStore } from "../../../node/client/store/store.ts";

/** Makes a history without files write format 1 from its next start, as one that version 0.2.0 has created does. */
export async function useFormat1(store: KeyValueStore): Promise<void> {
  const identity = (await store.read("hub/data/identity"))!.json() as object;
  await store.put("hub/data/identity", JSON.stringify({ ...identity, format: 1 }));
}

export const parquetPathsIn = (history: string): string[] => globSync(join(history, "messages/*/*.parquet")).sort();

/** Returns the formats that the files of a history have, each once. */
export function formatsIn(history: string): number[] {
  const formats = parquetPathsIn(history).map((path) => {
    const { key_value_metadata: entries } = parquetMetadata(new Uint8Array(readFileSync(path)).buffer);
    return Number(entries!.find(({ key }) => key === "concord.format")!.value);
  });
  return [...new Set(formats)].sort();
}

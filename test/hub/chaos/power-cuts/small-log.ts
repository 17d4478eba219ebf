import { registerHooks } from "node:module";

// A workload's process loads this first. With log segments of 256 KiB, a trace is not mostly the zeros that fill them.

const DEFAULT = "SEGMENT_BYTES_MAX = 64 * MIB";

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (!url.endsWith("/node/storage/volume.ts")) return loaded;
    const source = Buffer.from(loaded.source as Uint8Array).toString();
    if (!source.includes(DEFAULT)) throw new Error(`${url} no longer has "${DEFAULT}"`);
    return { ...loaded, source: source.replace(DEFAULT, "SEGMENT_BYTES_MAX = MIB / 4") };
  },
});

import { parseKeys } from "../../node/backup/seal-keys.ts";
import { Opener, Sealer } from "../../node/backup/seal.ts";
import { type FuzzTarget, refusing } from "./target.ts";

// What lies in a bucket that others can write to, and the file with its keys.

const KEY_FILE = `# keys\r\n${"a1".repeat(32)}\n\n${Buffer.alloc(32, 0xfb).toString("base64")}\n`;
const keys = parseKeys(Buffer.from(KEY_FILE), "The file");

const SEALED = keys.map((key, at) => {
  const sealer = new Sealer(key, (bytes) => new Uint8Array(bytes).fill(at));
  return Buffer.concat([sealer.header, ...sealer.push(new Uint8Array(100 * at)), sealer.finish()]);
});

export const BACKUP_TARGETS: readonly FuzzTarget[] = [
  {
    name: "sealed-backup",
    seeds: SEALED,
    run: (bytes) => {
      const opener = new Opener("it", { file: { keys } });
      const opened = refusing(() => [...opener.push(bytes), ...opener.finish()]);
      if (opened !== undefined && !SEALED.some((seed) => seed.equals(bytes))) throw new Error("A changed one opens");
    },
  },
  {
    name: "seal-keys",
    seeds: [Buffer.from(KEY_FILE), Buffer.from(`\uFEFF${KEY_FILE}`, "utf16le")],
    run: (bytes) => void refusing(() => parseKeys(bytes, "The file")),
  },
];

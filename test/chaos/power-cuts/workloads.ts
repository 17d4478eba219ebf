import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { fileLocation } from "../../../common/objects/file-location.ts";
import { restoreMember } from "../../../node/backup/restore.ts";
import { saveSnapshot } from "../../../node/backup/save.ts";
import { MEMBER, ROOT } from "../../../node/machine/access/objects.ts";
import { tokenDamage } from "../../../node/root-token.ts";
import { digestOf } from "../../../node/security/api-token.ts";
import { hasData, openDataDirectory } from "../../../node/storage/data-directory.ts";
import { NodeDisk } from "../../../node/storage/node-disk.ts";
import { NoteFiles } from "../../../node/storage/note-files.ts";
import { keepName, replicaName } from "../../../node/storage/replica-name.ts";
import { RootTokenFile } from "../../../node/storage/root-token-file.ts";
import { filesWith } from "../../support/data-files.ts";
import type { Prng } from "../../support/prng.ts";
import { allowedStates, markAcked, markFound, markSent, requireAllowed } from "./ledger.ts";
import { writeLog } from "./log.ts";
import { mark } from "./mark.ts";
import { type Members, peersOf, type Site } from "./members.ts";

export interface Context {
  readonly site: Site;
  readonly members: Members;
}

type Check = (context: Context, marks: readonly string[]) => Promise<void>;

export interface Workload {
  /** @default 1 */
  readonly size?: number;
  /** @default false */
  readonly joins?: boolean;
  /** @default 400 */
  readonly valueBytes?: number;
  /** Whether the workload damages a file, so that members may report damage. */
  readonly damages?: boolean;
  /** Runs while it is recorded. Power cuts start at its last call of `begin`, or else at its start. */
  run(context: Context, prng: Prng, begin: () => void): Promise<void>;
  /** Throws unless the directory opens with an allowed state and accepts a write. The log alone has `checkLog`. */
  readonly check?: Check;
}

const log = (operations: number): Workload => ({
  run: ({ site }, prng) => writeLog(site.directory, prng, operations),
});

const opens =
  (names: string): Check =>
  async ({ members }, marks) => {
    await members.start(names);
    const found = await members.read();
    requireAllowed(found, allowedStates(marks, "0"));
    await members.write(1);
    requireAllowed(await members.read(), [String(Number(found) + 1)]);
  };

/** Starts the members, which may have data already, and writes. */
const writes = (names: string, count: number): Workload => ({
  size: names.length,
  async run({ members }) {
    await members.resume(names);
    await members.write(count);
  },
  check: opens(names),
});

/** Compacts the history and removes it from the disk, which writes a full checkpoint and ends the segment. */
async function purge({ first }: Members): Promise<void> {
  await first.node.propose({ type: "compact", revision: first.node.header().revision }, { actor: MEMBER });
  await promisify(first.purge)();
}

async function restore(site: Site): Promise<void> {
  const lineage = { initialCluster: peersOf(site), clusterUid: "", revisionBump: 0, newCredentials: false };
  const from = fileLocation(join(site.directory, "backup.zst"));
  await restoreMember({ ...lineage, from, dataDir: join(site.directory, "a"), name: "a" });
}

/** Leaves only a backup of a store. */
async function backUp({ site, members }: Context): Promise<void> {
  await members.resume("a");
  await members.write(100);
  const source = { snapshot: () => Promise.resolve(members.first.node.snapshot()) };
  await saveSnapshot(source, () => fileLocation(join(site.directory, "backup.zst")));
  await members.stop();
  new NodeDisk().remove(join(site.directory, "a"));
  new NodeDisk().syncDirectory(site.directory);
}

/** A restore that did not finish is run again. */
async function checkRestore(context: Context, marks: readonly string[]): Promise<void> {
  const path = join(context.site.directory, "a");
  const isUnfinished = !hasData(path) || existsSync(join(path, "restoring"));
  if (isUnfinished && marks.includes("restored")) throw new Error("The finished restore is gone");
  if (isUnfinished) await restore(context.site);
  await opens("a")(context, marks);
}

/** Flips a bit in the first group of each segment of member c. */
function damageLog({ directory }: Site): void {
  for (const path of filesWith(join(directory, "c"), /\.wal$/)) {
    const bytes = readFileSync(path);
    bytes[4100]! ^= 1;
    writeFileSync(path, bytes, { flag: "r+", flush: true });
  }
}

const ID = "1111111111111111";

export const WORKLOADS = {
  "short log": log(12),
  "long log": log(400),
  "first start": {
    ...writes("a", 6),
    async check(context, marks) {
      await opens("a")(context, marks);
      const file = new RootTokenFile(join(context.site.directory, "a"));
      const { access } = context.members.first.node.accessState()!;
      const damage = tokenDamage(file, access);
      if (damage !== undefined) throw damage;
      if (!access.tokensOf(ROOT).some(({ hash }) => hash === digestOf(file.read())?.hash))
        throw new Error("The store does not accept the file root-token");
    },
  },
  restart: writes("a", 6),
  reopening: {
    async run({ members }, _prng, begin) {
      await members.resume("a");
      await members.write(3);
      await members.stop();
      begin();
      await members.resume("a");
    },
    check: opens("a"),
  },
  checkpoints: {
    async run({ members }) {
      for (let round = 0; round < 3; round += 1) {
        await members.resume("a");
        await members.write(200, 5);
        if (round === 1) await purge(members);
        await members.stop();
      }
    },
    check: opens("a"),
  },
  // The values overflow LevelDB's write buffer, so that it also switches its log during a checkpoint.
  "large values": { ...writes("a", 200), valueBytes: 65_536 },
  backup: { run: backUp, check: checkRestore },
  restore: {
    async run({ site, members }, _prng, begin) {
      await backUp({ site, members });
      begin();
      await restore(site);
      mark("restored");
    },
    check: checkRestore,
  },
  notes: {
    async run({ site }, prng) {
      const directory = await openDataDirectory(join(site.directory, "a"));
      const notes = new NoteFiles(new NodeDisk(), directory.path);
      markFound(notes.read("member-id"));
      keepName(new NodeDisk(), directory.path, ID);
      for (const note of ["seen-cluster", "former-id"]) notes.write(note, ID);
      for (const ids of [`${ID} ${prng.next()}`, `${ID} ${prng.next()} ${prng.next()}`]) {
        markSent(ids);
        notes.write("member-id", ids);
        markAcked(ids);
      }
      directory.close();
    },
    async check({ site }, marks) {
      const directory = await openDataDirectory(join(site.directory, "a"));
      directory.close();
      const notes = new NoteFiles(new NodeDisk(), directory.path);
      requireAllowed(notes.read("member-id"), allowedStates(marks, ""));
      const allowed = notes.read("member-id") === "" ? [ID, ""] : [ID];
      // Without its note, a replica draws a name that ends in six random digits.
      requireAllowed(replicaName(directory.path).replace(/^[\w-]+-[\da-f]{6}$/, ""), allowed);
      requireAllowed(notes.read("seen-cluster"), allowed);
      requireAllowed(notes.read("former-id"), allowed);
    },
  },
  "cluster start": writes("abc", 60),
  "joining start": { ...writes("abc", 60), joins: true },
  "joining alone": { ...writes("a", 60), joins: true },
  // The last writes reach only a and c, and the check leaves a out. So c must have all that it acknowledged.
  "snapshot install": {
    size: 3,
    async run({ members }, _prng, begin) {
      await members.resume("abc");
      await members.write(50);
      await members.stop("c");
      await members.write(250);
      await members.read();
      await members.stop("b");
      begin();
      await members.start("c");
      await members.write(12);
    },
    check: opens("bc"),
  },
  repair: {
    size: 3,
    damages: true,
    async run({ site, members }, _prng, begin) {
      await members.resume("abc");
      await members.write(50);
      await members.stop("c");
      damageLog(site);
      begin();
      await members.start("c");
    },
    check: opens("abc"),
  },
} satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof WORKLOADS;

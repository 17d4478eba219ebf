import { execFileSync } from "node:child_process";
import { cpSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readBytes } from "../../../common/objects/folder-bytes.ts";
import { openPacks, Packer } from "../../../hub/history/backup/packs.ts";
import { History } from "../../../hub/history/index.ts";
import { openFolder } from "../../../hub/history/moving/copy.ts";
import { FILE_BYTES } from "../../../hub/history/parquet/layout.ts";
import { exportKeyOf, restoreByHand, temporaryPaths } from "../../support/hub/backups.ts";
import { runHubCommand } from "../../support/hub/command.ts";
import { textsOf } from "../../support/hub/reading.ts";

const PEOPLE = ["ann", "bob", "eve"];
const PACK = "backup/history/_packs/1.tar";

const parquetIn = (folder: string): string[] => globSync("messages/*/*.parquet", { cwd: folder }).sort();

/** Saves a backup of three people with one file each. */
async function saved() {
  const at = temporaryPaths();
  await using history = await History.open({ dataDir: at("hub"), partitions: 2 });
  await exportKeyOf(at("hub"));
  for (const person of PEOPLE) await history.append(person, { text: person });
  await history.flush();
  await history.backup(at("backup"));
  const problems = async (): Promise<unknown> => {
    const key = `--encryption-key-file=${at("hub/encryption.key")}`;
    const { out } = await runHubCommand(["verify", at("backup"), key, "--output=json"]);
    return (JSON.parse(out) as { problems: unknown }).problems;
  };
  return { at, problems, paths: parquetIn(at("hub/history")) };
}

describe("the small files of a backup", () => {
  test("are in one archive, from which tar extracts them", async () => {
    const { at, paths } = await saved();
    expect(readdirSync(at("backup/history"), { recursive: true }).sort()).toEqual([
      "_history-id",
      "_packs",
      "_packs/1.tar",
      "_saved-from",
    ]);
    mkdirSync(at("out"));
    execFileSync("tar", ["-xf", at(PACK), "-C", at("out")]);
    expect(parquetIn(at("out"))).toEqual(paths);
    for (const path of paths) expect(readFileSync(at("out", path))).toEqual(readFileSync(at("hub/history", path)));
  });

  test("are damaged one at a time, and are repaired by a file beside the archive", async () => {
    const { at, paths, problems } = await saved();
    const intact = readFileSync(at(PACK));
    const first = execFileSync("tar", ["-tf", at(PACK)], { encoding: "utf8" }).split("\n")[0]!;
    const offsets = { "is missing": 130, "is damaged: its checksum does not match": 600 };
    for (const [problem, offset] of Object.entries(offsets)) {
      writeFileSync(at(PACK), intact.with(offset, intact[offset]! ^ 1));
      expect(await problems()).toEqual([{ file: `history/${first}`, problem }]);
    }
    cpSync(at("hub/history", first), at("backup/history", first));
    expect(await problems()).toEqual([]);
    rmSync(at(PACK));
    const others = paths.filter((path) => path !== first);
    expect(await problems()).toEqual(others.map((path) => ({ file: `history/${path}`, problem: "is missing" })));
  });

  test("are unpacked by a hub that starts on a copy, also after an interrupted start", async () => {
    const { at, paths } = await saved();
    await restoreByHand(at("backup"), at("new"), at("hub/encryption.key"));
    cpSync(at("hub/history", paths[0]!), at("new/history", paths[0]!));
    await using history = await History.open({ dataDir: at("new"), partitions: 2 });
    expect([parquetIn(at("new/history")), globSync(at("new/history/_packs/*"))]).toEqual([paths, []]);
    for (const person of PEOPLE) expect(await textsOf(history, person)).toEqual([person]);
  });

  test("continue in another archive when one is full", async () => {
    const at = temporaryPaths();
    const packer = new Packer(await openFolder(at("backup"), {}));
    const sizes = [0, 511, FILE_BYTES, 512, 513];
    const paths = sizes.map((size) => `messages/person=a/1-1-${size}.parquet`);
    for (const [index, path] of paths.entries()) await packer.add(path, Buffer.alloc(sizes[index]!, index));
    await packer.flush();
    const { files, packs } = await openPacks(await openFolder(join(at("backup"), "history"), {}));
    expect(packs.toSorted()).toEqual(["_packs/1.tar", "_packs/2.tar"]);
    for (const [index, path] of paths.entries())
      expect((await readBytes(files, path)).equals(Buffer.alloc(sizes[index]!, index)), path).toBe(true);
  });
});

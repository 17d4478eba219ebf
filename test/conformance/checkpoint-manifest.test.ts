import { beforeAll, describe, expect, it } from "vitest";
import { LevelCheckpoints } from "../../node/storage/level/checkpoints.ts";
import { type Image, readImage, scratchDirectory, writeImage } from "../chaos/power-cuts/image.ts";
import { close, load, open, write } from "./checkpoint-calls.ts";

describe("a checkpoint whose list of files a power cut has interrupted", () => {
  const root = scratchDirectory();
  const MANIFEST = "checkpoint-1/db/MANIFEST-000002";
  const CURRENT = "checkpoint-1/db/CURRENT";
  const openStore = () => open(new LevelCheckpoints(root), "checkpoint-1");
  let [first, second, reopened]: [Image, Image, Image] = [new Map(), new Map(), new Map()];

  beforeAll(async () => {
    const store = await openStore();
    await write(store, 1, new Map([[1, "first"]]));
    first = readImage(root);
    await write(store, 2, new Map([[1, "second"]]));
    await close(store);
    second = readImage(root);
    const again = await openStore();
    await load(again);
    await close(again);
    reopened = readImage(root);
  });

  async function textIn(image: Image): Promise<string | undefined> {
    writeImage(image, root);
    const store = await openStore();
    const { result, contents } = await load(store);
    await close(store);
    return result.type === "damaged" ? result.reason : contents.get(1);
  }

  it("loads when CURRENT still names the removed manifest", async () => {
    expect(await textIn(new Map(reopened).set(CURRENT, second.get(CURRENT)!))).toBe("second");
  });

  it("loads when CURRENT still names a manifest whose log is removed", async () => {
    const image = new Map(reopened).set(CURRENT, second.get(CURRENT)!).set(MANIFEST, second.get(MANIFEST)!);
    expect(await textIn(image)).toBe("second");
  });

  it("loads when a new manifest names files that have no name yet", async () => {
    const added = [...reopened].filter(([path]) => path.includes("MANIFEST"));
    expect(await textIn(new Map([...second, ...added]))).toBe("second");
  });

  it("loads when the last record names files that have no name yet", async () => {
    expect(await textIn(new Map(first).set(MANIFEST, second.get(MANIFEST)!))).toBe("first");
  });

  it("loads when the last record is torn", async () => {
    const torn = Buffer.from(second.get(MANIFEST)!);
    expect(await textIn(new Map(first).set(MANIFEST, torn.fill(0, torn.length - 20)))).toBe("first");
  });

  it("is damaged when a record is torn that LevelDB has acted on", async () => {
    const torn = Buffer.from(second.get(MANIFEST)!);
    expect(await textIn(new Map(second).set(MANIFEST, torn.fill(0, torn.length - 20)))).toContain("checksum mismatch");
  });
});

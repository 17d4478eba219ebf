import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { ReadableStream } from "node:stream/web";
import { isDeepStrictEqual } from "node:util";
import { unzipSync } from "fflate";
import { ConcordError } from "../../../common/errors.ts";
import { within } from "../../../hub/cluster/within.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { footerBytes } from "../../../hub/history/parquet/footer.ts";
import { flipBit, type Image, readImage, scratchDirectory, writeImage } from "../../chaos/power-cuts/image.ts";
import { useFormat1 } from "../../support/hub/file-formats.ts";
import { Prng } from "../../support/prng.ts";
import { demand, messagesOf } from "./ledger.ts";
import { contentOf, openStore, restore, smallVolume } from "./site.ts";

export interface Variant {
  readonly format: 1 | 2;
  readonly encryption: boolean;
}

export interface Flips {
  /** Every answer was right. */
  harmless: number;
  /** At least one answer was an error that names the file, and the others were right. */
  reported: number;
  readonly violations: string[];
}

type Range = readonly [start: number, end: number];
interface Kind {
  readonly path: RegExp;
  /** The default is the whole file. */
  readonly range?: (file: Buffer) => Range;
}

const DAY = "2026-06-01T00:00:00Z";
const HANG_MS = 120_000;
const PARQUET = /^data\/.*ANN\/.*\.parquet$/;
const footerAt = (file: Buffer): number => file.length - footerBytes(file);
const digitAt = (file: Buffer): number => file.lastIndexOf("concord.format") + "concord.format".length + 2;
/** The first of a row group's statistics of `time` is its maximum, in 8 bytes. */
const maximumAt = (file: Buffer): number =>
  file.indexOf(Buffer.from(BigInt64Array.of(BigInt(Date.parse(DAY))).buffer), footerAt(file));

/** `ANN` and `BIG` stand for the ids of these people. */
export const KINDS = {
  "Parquet pages": { path: PARQUET, range: (file) => [0, footerAt(file)] },
  "Parquet footer": { path: PARQUET, range: (file) => [footerAt(file), digitAt(file)] },
  "Parquet format number": { path: PARQUET, range: (file) => [digitAt(file), digitAt(file) + 1] },
  "Parquet summary and checksums": { path: PARQUET, range: (file) => [digitAt(file) + 1, file.length - 8] },
  "Parquet trailer": { path: PARQUET, range: (file) => [file.length - 8, file.length] },
  "Parquet time statistics": {
    path: /^data\/.*BIG\/.*\.parquet$/,
    range: (file) => [maximumAt(file) + 4, maximumAt(file) + 6],
  },
  "attachment header": { path: /^data\/.*\/fi_\w+$/, range: () => [0, 64] },
  attachment: { path: /^data\/.*\/fi_\w+$/ },
  "attachment description": { path: /^data\/.*\.info$/ },
  "history id": { path: /^data\/history\/_history-id$/ },
  "key file": { path: /^data\/encryption\.key$/ },
  "store log": { path: /^data\/store\/log\// },
  "store checkpoint": { path: /^data\/store\/checkpoint.*\/(?!LOG)[^/]+$/ },
  "backup lists and snapshot": { path: /^backups\/first\/[^/]+$/ },
  "backup history": { path: /^backups\/first\/history\// },
} satisfies Record<string, Kind>;

export type KindName = keyof typeof KINDS;
type Probes = Record<string, (engine: Engine) => Promise<unknown>>;

/** Flips one bit at a time in the files of a killed hub and of its backup, and compares the hub's answers. */
export class Flipper implements Disposable {
  readonly #root = scratchDirectory();
  readonly #dataDir = join(this.#root, "data");
  readonly #volume = smallVolume();
  readonly #right = new Map<string, unknown>();
  readonly #ids = { ANN: "", BIG: "" };
  readonly #variant: Variant;
  readonly #prng: Prng;
  #image: Image = new Map();
  #probes: Probes = {};

  private constructor(variant: Variant, seed: string) {
    this.#variant = variant;
    this.#prng = new Prng(seed + JSON.stringify(variant));
  }

  static async open(variant: Variant, seed: string): Promise<Flipper> {
    const flipper = new Flipper(variant, seed);
    await flipper.#prepare();
    return flipper;
  }

  /** Every fourth flip is followed by a merge, a backup and a repair, and every `sqlEvery`th by SQL. */
  async flip(name: KindName, count: number, flips: Flips = newFlips(), sqlEvery = 100): Promise<Flips> {
    const { path: pattern, range }: Kind = KINDS[name];
    const matches = new RegExp(pattern.source.replace(/ANN|BIG/, (person) => this.#ids[person as "ANN" | "BIG"]));
    const paths = [...this.#image].flatMap(([path, content]) =>
      matches.test(path) && content !== "directory" && content.length > 0 ? path : [],
    );
    for (let number = 1; number <= count; number += 1) {
      const path = this.#prng.pick(paths);
      const bytes = Buffer.from(this.#image.get(path) as Uint8Array);
      const [start, end] = range?.(bytes) ?? [flipBit(this.#image, path, this.#prng).offset];
      const [offset, bit] = [start + this.#prng.below((end ?? start + 1) - start), (number - 1) % 8];
      bytes[offset]! ^= 1 << bit;
      const usesSql = name === "Parquet time statistics" || (name.startsWith("Parquet") && number % sqlEvery === 0);
      try {
        const errors = await within(
          HANG_MS,
          this.#check(path, bytes, this.#prng.below(4) === 0 || number === 1, usesSql),
        );
        demand(errors !== undefined, "The hub hangs");
        flips[errors > 0 ? "reported" : "harmless"] += 1;
      } catch (error) {
        flips.violations.push(`${(error as Error).message}\n    bit ${bit} of byte ${offset} in ${path}`);
      }
    }
    return flips;
  }

  [Symbol.dispose](): void {
    this.#volume[Symbol.dispose]();
    rmSync(this.#root, { recursive: true });
  }

  /** Ann has as many files as a history can have before a merge, and changes that are only in the journal. */
  async #prepare(): Promise<void> {
    await this.#use(async (_, store) => (this.#variant.format === 1 ? useFormat1(store) : undefined));
    await this.#use(async (engine) => {
      const upload = (name: string) => engine.upload("ann", ReadableStream.from([contentOf(name)]), { name });
      const files = await Promise.all(["small_100", "chunks_70000"].map(upload));
      const big = Array.from({ length: 8 }, () => ({
        time: DAY,
        text: Buffer.from(this.#prng.bytes(20_000)).toString("hex"),
      }));
      await engine.append("big", big);
      await engine.append("bob", [{ text: "Bob" }]);
      for (let file = 0; file < 16; file += 1) {
        await engine.append("ann", [
          { id: `m${file}`, text: `Ann ${file}`, conversation: `c${file % 2}`, ...(file === 0 && { files }) },
        ]);
        await engine.flush();
      }
      const download = async (hub: Engine, id: string) => buffer((await hub.download("ann", id)).content);
      const sql = "select id, text from messages order by id";
      this.#probes = {
        "a list": (hub) => messagesOf(hub, "ann"),
        "a lookup by id": (hub) => hub.get("ann", "m0"),
        "the conversations": (hub) => hub.conversations("ann"),
        "a download": (hub) => Promise.all(files.map(({ id }) => download(hub, id))),
        "an export": async (hub) => unzipSync(await buffer(hub.export("ann"))),
        "the export of all people": (hub) => hub.across.exportPage({ people: [{ name: "ann" }] }),
        SQL: (hub) => hub.sql("ann", { sql }, "json"),
        "SQL across people": (hub) => hub.sqlAll({ sql: "select count(*) from messages", since: DAY }, "json"),
      };
    });
    await this.#use(async (engine, store) => {
      await store.purge();
      for (const person of ["ann", "bob"]) await engine.append(person, [{ text: "In the journal" }]);
      await engine.backup(join(this.#root, "backups/first"));
      for (const name of ["ANN", "BIG"] as const)
        this.#ids[name] = (await engine.keyOf(engine.pseudonymOf(name.toLowerCase())))!.id;
      this.#image = readImage(this.#root);
      for (const [name, probe] of Object.entries(this.#probes)) this.#right.set(name, await probe(engine));
      this.#right.set("bob", await messagesOf(engine, "bob"));
    });
  }

  async #use(
    work: (engine: Engine, store: Awaited<ReturnType<typeof openStore>>) => Promise<void>,
    dataDir = this.#dataDir,
  ): Promise<void> {
    await using store = await openStore(dataDir);
    const engine = await openEngine({ dataDir, store, partitions: 1, encryption: this.#variant.encryption });
    await work(engine, store).finally(() => engine.close());
  }

  /** Returns the number of errors, each of which has named the file. */
  async #check(path: string, bytes: Buffer, isThorough: boolean, usesSql: boolean): Promise<number> {
    const isBackup = path.startsWith("backups/");
    const needed = [...this.#image].filter(([each]) => isBackup || each.startsWith("data"));
    writeImage(new Map(needed).set(path, bytes), this.#root);
    let errors = 0;
    const report = (error: unknown, codes = /./): void => {
      const { message } = error as Error;
      const name = path.startsWith("data/store/")
        ? path.split("/")[2]!.replace(/^log$/, basename(path))
        : basename(path);
      const isHelpful = message.includes(name) && /restore|use another|add that key|openssl rand/i.test(message);
      demand(
        ConcordError.is(error) && codes.test(error.code) && isHelpful,
        `An error does not name the damage and the next step: ${message}`,
      );
      errors += 1;
    };
    const ask = async (engine: Engine): Promise<void> => {
      for (const [name, probe] of Object.entries(this.#probes)) {
        if (name.startsWith("SQL") && !usesSql) continue;
        const right = this.#right.get(name);
        const answer = await probe(engine).catch((error: unknown) => (report(error, /STORAGE_DAMAGED/), right));
        demand(isDeepStrictEqual(answer, right), `The answer to ${name} is wrong`);
      }
      demand(isDeepStrictEqual(await messagesOf(engine, "bob"), this.#right.get("bob")), "Bob's messages are wrong");
      if (isThorough && path.startsWith("data/history/")) await this.#carryOn(engine, path, bytes);
    };
    const state = { isOpen: false };
    const dataDir = isBackup ? join(this.#root, "restored") : this.#dataDir;
    try {
      if (isBackup) await restore(this.#root, dataDir);
      await this.#use((engine) => ((state.isOpen = true), ask(engine)), dataDir);
    } catch (error) {
      if (state.isOpen) throw error;
      report(error);
    }
    return errors;
  }

  /** Writes, a merge and a backup must neither fail nor hide the damage, and a good copy must repair it at once. */
  async #carryOn(engine: Engine, path: string, bytes: Buffer): Promise<void> {
    for (const person of ["ann", "bob"]) await engine.append(person, [{ text: "Later" }]);
    await engine.flush();
    demand(bytes.equals(readFileSync(join(this.#root, path))), "A merge has changed the damaged file");
    const { damagedFiles } = await engine.backup(join(this.#root, "backups/second"));
    demand(`data/history/${damagedFiles.join()}` === path, `The backup reports [${damagedFiles.join()}] as damaged`);
    writeFileSync(join(this.#root, path), this.#image.get(path)!);
    const repaired = (await messagesOf(engine, "ann")).slice(0, -1);
    demand(isDeepStrictEqual(repaired, this.#right.get("a list")), "The messages are wrong after the repair");
    demand(
      isDeepStrictEqual(await this.#probes["a download"]!(engine), this.#right.get("a download")),
      "An attachment is wrong after the repair",
    );
  }
}

export const newFlips = (): Flips => ({ harmless: 0, reported: 0, violations: [] });

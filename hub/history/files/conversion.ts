import { Mutex } from "../../../common/concurrency.ts";
import type { ConversionReport } from "../model/schema.ts";
import { observed } from "../model/telemetry.ts";
import { convertInWorker } from "../parquet/encoder.ts";
import { isDamaged } from "../parquet/files.ts";
import { FILE_FORMAT } from "../parquet/footer.ts";
import { messagesFolder, type StoredFile } from "../parquet/layout.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import type { Runner } from "../partition/runner.ts";
import { removeLeftovers } from "./flush.ts";

// Converts files to format 2. A converted file has the same name and exactly the same rows, and replaces the old one
// atomically. So a reader, a backup or a restart may see either of them, and no progress needs to be recorded.

/** Files are encoded one at a time, so that a flush never waits for more than one of them. */
const encoding = new Mutex();

/** The result of converting at most one file of a person. */
interface Step {
  /** Where the next step starts. Absent after the last file. */
  readonly next?: number;
  readonly converted?: { readonly before: number; readonly after: number };
  readonly damaged?: string;
}

/** Returns the function that converts all files. It asks the owner of each person. */
export function defineConversion(people: LoadedPeople, runner: Runner): () => Promise<ConversionReport> {
  const { keys, logger, prefix } = people.services;
  const step = runner.defineUse("convertFile", convertNext);
  return async () => {
    const report = { fileFormat: FILE_FORMAT, files: 0, bytesBefore: 0, bytesAfter: 0, damagedFiles: [] as string[] };
    await keys.forEachPseudonym(async (pseudonym) => {
      for (let position: number | undefined = 1; position !== undefined;) {
        const { next, converted, damaged }: Step = await step(pseudonym, position).catch((error: unknown) => {
          if (!isDamaged(error)) throw error;
          return { damaged: `${prefix}people/${pseudonym}` };
        });
        if (damaged !== undefined) report.damagedFiles.push(damaged);
        if (converted !== undefined) report.files += 1;
        report.bytesBefore += converted?.before ?? 0;
        report.bytesAfter += converted?.after ?? 0;
        position = next;
      }
    });
    logger?.info("Converted the history to file format 2", {
      event: "history.converted",
      files: report.files,
      damaged: report.damagedFiles.length,
    });
    return report;
  };
}

/** Converts the first file that ends at or after a position. Flushes and erasures run between two such steps. */
function convertNext(person: Person, position: number): Promise<Step> {
  return person.filing.run(() =>
    person.partition.changeFiles(async () => {
      if (person.key === undefined) return {};
      // A conversion that was killed leaves a partial file.
      if (person.hasLeftovers) await removeLeftovers(person);
      const file = person.files.find(({ last, isLost }) => last >= position && !isLost);
      if (file === undefined) return {};
      const result = await convert(person, file).catch((error: unknown) => {
        if (!isDamaged(error)) throw error;
        return { damaged: messagesFolder(person.existingKey.id) + file.name };
      });
      return file === person.files.at(-1) ? result : { ...result, next: file.last + 1 };
    }),
  );
}

async function convert(person: Person, file: StoredFile): Promise<Step> {
  const { files, logger } = person.partition.services;
  const key = person.existingKey;
  if ((await files.summary(key, file)).format > 1) return {};
  const { format, bytes: old, summary } = await files.verified(key, file);
  if (format > 1) return {};
  return observed(logger, "convert", async (tally) => {
    const bytes = await encoding.run(() => convertInWorker({ name: file.name, bytes: old, key: key.cipher }));
    person.partition.checkRunning();
    const { hasLeftovers } = person;
    person.hasLeftovers = true;
    await files.write(key, file, bytes);
    person.hasLeftovers = hasLeftovers;
    files.forget(key, file.name);
    tally.rows += summary.size.rows;
    tally.bytes += bytes.length;
    return { converted: { before: old.byteLength, after: bytes.length } };
  });
}

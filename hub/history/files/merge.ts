import { observed } from "../model/telemetry.ts";
import { isDamaged } from "../parquet/files.ts";
import { isSmall, mayNeedMerge, packed, type Size, type StoredFile, storedFile } from "../parquet/layout.ts";
import type { Person } from "../partition/person.ts";
import { summaryOf } from "../partition/reads.ts";
import { replace } from "./replace.ts";

/** Merges the small files at the end of a history, once there are too many. */
export async function merge(person: Person): Promise<void> {
  const { files, logger } = person.partition.services;
  const small: { readonly file: StoredFile; readonly size: Size }[] = [];
  for (const file of person.files.toReversed()) {
    if (file.isLost || files.isKnownDamaged(person.existingKey, file)) break;
    const size = await summaryOf(person, file).then(
      (summary) => summary.size,
      (error: unknown) => {
        if (!isDamaged(error)) throw error;
      },
    );
    if (size === undefined || !isSmall(size)) break;
    small.unshift({ file, size });
  }
  if (!mayNeedMerge(small)) return;
  for (const group of packed(small, ({ size }) => size).filter(({ length }) => length > 1)) {
    const range = { first: group[0]?.file.first ?? 0, last: group.at(-1)?.file.last ?? 0 };
    const changed = Math.max(...group.map(({ file }) => file.changed));
    // The removal of a leftover with this name may still be on its way.
    if (unconfirmedOf(person).includes(storedFile(range, changed).name)) continue;
    await observed(logger, "merge", (tally) => replace(person, range, changed, [], tally));
  }
}

/** Returns the file names of a person's unconfirmed merges. */
export const unconfirmedOf = ({ partition, pseudonym, existingKey }: Person): string[] =>
  partition.unconfirmedMerges.namesOf(pseudonym, existingKey.id);

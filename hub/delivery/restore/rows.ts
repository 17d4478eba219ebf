import { blocksIn, isDamaged, type Person, type Row } from "../../history/internal.ts";

/** Yields a history block by block, oldest first. It skips damaged files, which the hub's status lists. */
export async function* readableBlocks(person: Person, skipped?: () => void): AsyncGenerator<readonly Row[]> {
  const { key, partition } = person;
  if (key === undefined) return;
  const blocks = blocksIn(person, { first: 1, last: person.tail.changed }, (file) =>
    partition.services.files.content(key, file).then(
      () => false,
      (error: unknown) => {
        if (!isDamaged(error)) throw error;
        skipped?.();
        return true;
      },
    ),
  );
  for await (const { rows } of blocks) {
    // Nothing may be done for a change that a crash could still undo.
    await person.settled();
    if (person.key !== key) return;
    yield rows;
  }
}

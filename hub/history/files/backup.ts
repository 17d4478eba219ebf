import { mkdir } from "node:fs/promises";
import { resolve } from "node:path";
import { type Folder, isMissing, locationError } from "../../../common/objects/location.ts";
import { folderOf } from "../../../common/objects/locations.ts";
import { invalidArgument } from "../../../common/errors.ts";
import { Concord } from "../../../node/index.ts";
import { ID_FILE } from "../keys/identity.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import { attachmentsFolder, messagesFolder } from "../parquet/layout.ts";
import type { People } from "../partition/people.ts";
import type { Person } from "../partition/person.ts";
import type { BackupReport } from "../model/schema.ts";

/**
 * Saves the store and then copies the files, while writes continue. In this order, every change before the snapshot
 * is in its journal or in a copied file. The id file comes last, so an unfinished backup cannot be opened.
 */
export async function backUp(people: People, given: string): Promise<BackupReport> {
  const { store, folder, keys, env } = people.services;
  if (!(store instanceof Concord))
    throw invalidArgument(
      "The store runs in another process. Save a snapshot of it, then copy the files: see docs/hub/backups.md",
    );
  const isBucket = given.startsWith("s3://");
  const target = await folderOf(isBucket ? given : resolve(given), env);
  if (target.name.startsWith(folder.name) || (await target.list()).length > 0)
    throw invalidArgument(
      `The backup needs an empty folder outside the history, but "${given}" is not one. Choose a new name`,
    );
  if (!isBucket)
    await mkdir(target.name, { recursive: true, mode: 0o700 }).catch((cause: unknown) => {
      throw locationError(`Cannot create "${target.name}"`, cause);
    });

  const report = { people: 0, files: 0, bytes: (await store.backup(`${target.name}store.zst`)).bytes };
  const copy = async (path: string): Promise<void> => {
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const chunk of await folder.location(path).read()) {
        report.bytes += chunk.length;
        yield chunk;
      }
    }
    await target.location(`history/${path}`).write(counted());
    report.files += 1;
  };
  await keys.forEachPseudonym(async (pseudonym) => {
    if (await people.use(pseudonym, (person) => copyPerson(person, folder, copy))) report.people += 1;
  });
  await copy(ID_FILE);
  return report;
}

/** Copies one person's files to the backup. Returns false if the person was erased meanwhile. */
async function copyPerson(person: Person, folder: Folder, copy: (path: string) => Promise<void>): Promise<boolean> {
  const { key } = person;
  if (key === undefined) return false;
  const copyAll = async (from: string): Promise<unknown> => {
    const names = (await folder.list(from)).filter((name) => !name.endsWith(".partial"));
    return mapInParallel(names, (name) =>
      copy(from + name).catch((error: unknown) => {
        // A file that is deleted during the backup need not be in it.
        if (!isMissing(error)) throw error;
      }),
    );
  };
  // No flush or merge may replace this person's files while they are copied.
  await person.filing.run(() => copyAll(messagesFolder(key.id)));
  await copyAll(attachmentsFolder(key.id));
  return true;
}

import type { Flusher } from "./files/flusher.ts";
import { deleteMatching } from "./files/removal.ts";
import { encrypt } from "./keys/cipher.ts";
import type { Person } from "./partition/person.ts";
import { hasContent, type Row } from "./model/row.ts";
import { channelDenial, checkAttachmentNotOfChannel, isOfChannel } from "./partition/own-messages.ts";
import { overlaps } from "./parquet/layout.ts";
import { clearDetails, findDetails, readableDetails } from "./partition/conversation/details.ts";
import { type FileFilter, lacksConversation } from "./partition/reads.ts";
import type { Runner } from "./partition/runner.ts";
import { deleteMessage } from "./partition/writes.ts";

/**
 * Defines the deletions that run at a person's owner.
 *
 * @param isByPerson - protects the messages of channels. These deletions are separate calls between hubs.
 */
export function defineDeletions(runner: Runner, flusher: Flusher, isByPerson: boolean) {
  const suffix = isByPerson ? "ByPerson" : "";
  return {
    delete: runner.defineWrite(`delete${suffix}`, (person, id: string) => deleteMessage(person, id, isByPerson), {
      isRepeatable: true,
    }),
    /** Deletes a conversation, and returns the number of protected messages that were kept. */
    deleteConversation: runner.defineUse(`deleteConversation${suffix}`, async (person, conversation: string) => {
      const { key } = person;
      const scope = { upTo: person.tail.changed, isByPerson };
      const spared = await deleteConversation(runner, flusher, person, conversation, scope);
      if (key === undefined || person.key !== key) return spared;
      const name = encrypt(key.cipher, "conversation", conversation).toString("base64");
      person.withdraw({ type: "conversation", name, ...scope });
      await person.withdrawing;
      return spared;
    }),
    deleteFile: runner.defineUse(`deleteFile${suffix}`, async (person, id: string) => {
      await person.writing.run(async () => {
        await person.partition.services.attachments.find(person.key, id);
        if (isByPerson) await checkAttachmentNotOfChannel(person, id);
        await deleteFile(person, id);
        person.withdraw({ type: "file", id });
      });
      await person.withdrawing;
    }),
  };
}

/** Deletes a conversation as it was after the change `upTo`. Returns the number of protected messages that were kept. */
export async function deleteConversation(
  runner: Runner,
  flusher: Flusher,
  person: Person,
  conversation: string,
  { upTo, isByPerson }: { readonly upTo: number; readonly isByPerson: boolean },
  isReplay = false,
): Promise<number> {
  const startOffset = person.partition.writer.offset;
  let spared = 0;
  const matches = (row: Row): boolean => {
    if (row.conversation !== conversation || !hasContent(row)) return false;
    const isSpared = isByPerson && isOfChannel(row);
    if (isSpared) spared += 1;
    return !isSpared;
  };
  try {
    // The summary of a file does not count earlier versions.
    const { branches = [] } = (await readableDetails(person, conversation)).details;
    const skips: FileFilter = async (file) =>
      !branches.some(({ position, last }) => overlaps(file, { first: position, last })) &&
      lacksConversation(person, conversation)(file);
    const deleted = await deleteMatching(person, flusher, skips, matches, upTo);
    if (deleted === 0 && spared > 0 && !isReplay) throw channelDenial(`The conversation "${conversation}"`, "delete");
    await person.writing.run(async () => {
      const stored = await findDetails(person, conversation);
      if (!isReplay || (stored.row?.changed ?? 0) <= upTo) clearDetails(person, stored, false);
    });
    return spared;
  } finally {
    await runner.finishWrite(person, startOffset, false);
  }
}

export function deleteFile(person: Person, id: string): Promise<void> {
  const { attachments, cleanup } = person.partition.services;
  const key = person.existingKey;
  return cleanup.removal(key.id, id, () => attachments.remove(key, id));
}

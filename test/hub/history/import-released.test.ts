import { beforeAll, describe, expect, test } from "vitest";
import { useImports } from "../../support/hub/imports.ts";
import { RELEASED_IMPORTS, SALT } from "./released-imports.ts";
import recorded from "./released-imports.json" with { type: "json" };

// released-imports.json has what version 0.2.0 stored for each file: the id, conversation, role and text.

const { person, engine } = useImports();
beforeAll(() => {
  // The ids of the recording were derived with this secret.
  engine().importSalt = () => Promise.resolve(SALT);
});

describe.each(Object.entries(RELEASED_IMPORTS))("what 0.2.0 imported of %s", (name, { files, options, unread = 0 }) => {
  const stored = (recorded as Record<string, (string | null)[][]>)[name]!.map(([id, conversation, role, text]) => ({
    id: id!,
    conversation: conversation!,
    ...(role && { role }),
    ...(text ? { text } : { content: null }),
  }));

  test.each([
    ["is not added again", () => false],
    ["stays deleted", () => true],
    ["stays deleted in part", (at: number) => at % 2 === 1],
    ["stays deleted in the other part", (at: number) => at % 2 === 0],
  ])("%s", async (_, isDeleted) => {
    const ann = person();
    await engine().append(ann.name, stored);
    for (const { id } of stored.filter((_each, at) => isDeleted(at))) await engine().delete(ann.name, id);
    const kept = (await ann.messages()).map(({ id, text }) => ({ id, text }));
    for (const file of files) await ann.import(file, options);
    const messages = await ann.messages();
    expect(messages.slice(0, kept.length).map(({ id, text }) => ({ id, text }))).toEqual(kept);
    expect(messages).toHaveLength(kept.length + unread);
  });
});

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Feature } from "../../hub/cluster/features.ts";
import { protocolChanges } from "../compat/released/protocol.ts";
import { Release } from "../compat/released/release.ts";

// `generated.test.ts` checks that the report matches the source.
const CURRENT = readFileSync(new URL("../../hub/cluster/protocol.txt", import.meta.url), "utf8");

/**
 * Each addition that a hub of the last release does not know, as the test names it. Its value is the feature that holds
 * it back until all hubs are upgraded, or the reason why that hub may ignore or reject it.
 */
const ADDITIONS: Readonly<Record<string, Feature | { readonly isHarmlessBecause: string }>> = {};

/** The changes that the comparison reports as breaks, although the last release does not depend on what they remove. */
const HARMLESS_BREAKS = [
  // It defines these calls only for still older hubs. It makes only `fileFormat`, and ignores a failure of that.
  'call "attach" at the owner of a person was removed',
  'call "fileFormat" at every hub was removed',
  'call "survey" at every hub was removed',
  'call "sync" at the owner of a person was removed',
];

test("a hub of the last release and a current one understand each other's calls", () => {
  const { breaks, additions } = protocolChanges(Release.last().text("hub/protocol.txt"), CURRENT);
  expect(breaks.toSorted(), "These changes break a rolling upgrade. Add a call or an optional field instead").toEqual(
    HARMLESS_BREAKS.toSorted(),
  );
  expect(additions.toSorted(), "Gate each addition in features.ts, and list it in ADDITIONS").toEqual(
    Object.keys(ADDITIONS).toSorted(),
  );
});

const SAMPLE = `# A report.

call "send" at one hub
  args: object
  args.caller?: string
  args.events: array
  args.events[]: object
  args.events[].kind: "a" | "b.c"
  args.events[](kind=a).text: string
  args.events[](kind=b.c).note: <note>
  result: object
  result.added: number
  result.last?: <note>

type "note"
  note: object
  note.id: string
`;

test.each([
  ["a renamed call", '"send"', '"post"', ['call "send" at one hub was removed'], ['call "post" at one hub']],
  ["a renamed optional argument", "caller", "by", ['"send" args.caller was removed'], ['"send" args.by']],
  [
    "a new optional argument",
    "\n  args.caller",
    "\n  args.to?: object\n  args.to.id: string$&",
    [],
    ['"send" args.to'],
  ],
  ["a new optional result", "\n  result.added", "\n  result.kept?: number$&", [], []],
  [
    "a new required result",
    "\n  result.added",
    "\n  result.kept: number$&",
    ['"send" result.kept is new and required, but an older hub does not send it'],
    [],
  ],
  ["another type", "added: number", "added: string", ['"send" result.added changed from number to string'], []],
  ["an argument that becomes required", "caller?", "caller", ['"send" args.caller became required'], []],
  ["a result that becomes optional", "added:", "added?:", ['"send" result.added became optional'], []],
  ["a new variant", '"b.c"', '$& | "d"\n  args.events[](kind=d).id: string', [], ['"send" args.events[].kind = "d"']],
  ["a field that leaves its variant", /.*kind=a.*\n/, "", ['"send" args.events[](kind=a).text was removed'], []],
  ["a changed shared type", "id: string", "id: number", ["note.id changed from string to number"], []],
  ["a shared type that is written out", "last?: <note>", "last?: object\n  result.last.id: string", [], []],
])("the comparison classifies %s", (_, from, to, breaks, additions) => {
  const changed = SAMPLE.replace(from, to);
  expect(changed).not.toBe(SAMPLE);
  expect(protocolChanges(SAMPLE, changed)).toEqual({ breaks, additions });
});

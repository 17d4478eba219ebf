import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Feature } from "../../hub/cluster/features.ts";
import { protocolChanges } from "../compat/released/protocol.ts";
import { Release } from "../compat/released/release.ts";

// `generated.test.ts` checks that the report matches the source.
const CURRENT = readFileSync(new URL("../../hub/cluster/protocol.txt", import.meta.url), "utf8");
const RELEASES = Release.all().filter((release) => release.has("hub/protocol.txt"));

type Reason = Feature | { readonly isHarmlessBecause: string };

const same = (reason: Reason, additions: string[]) => Object.fromEntries(additions.map((name) => [name, reason]));
const callOf = (name: string): string => `call "${name}" at the owner of a person`;
const eventsWith = (name: string) => ["echo", "message"].map((kind) => `channelEvent(kind=${kind}).${name}`);
const fieldsOf = (...names: string[]): string[] => names.flatMap((name) => [`message.${name}`, `messageInput.${name}`]);

/**
 * Each addition that a released hub does not know, as the test names it. Its value is the feature that holds it back
 * until all hubs are upgraded, or the reason why an older hub may ignore or reject it.
 */
const ADDITIONS: Readonly<Record<string, Reason>> = {
  '"follow" args.typing': { isHarmlessBecause: "An older owner sends no typing events, which are only a hint" },
  '"follow" result(item).type = "conversation.typing"': { isHarmlessBecause: "An older hub never asks for it" },
  'call "handOverTurn" at the owner of a partition': "turnHandovers",
  'call "searchCandidates" at the owner of a partition': "messageSearch",
  '"readPeople" args.selection.search': "messageSearch",
  'call "addNote" at the owner of a person': "notes",
  '"export" args.hasNotes': { isHarmlessBecause: "An older owner exports no notes, as after any rollback" },
  ...same(
    "details",
    ["getConversation", "updateConversation", "actOnConversation", "membership", "postToGroup"].map(callOf),
  ),
  ...same("details", [
    ...fieldsOf("byMember"),
    ...["archived", "brief", "pinned"].map((name) => `"conversations" args.${name}`),
  ]),
  ...same("versions", fieldsOf("asked", "replaced", "replaces")),
  ...same("stop", fieldsOf("stopped")),
  ...same("copied", fieldsOf("copied")),
  [callOf("searchHistory")]: "historySearch",
  '"list" args.around': "around",
  [callOf("audience")]: "audience",
  '"updatePerson" args.conversation': "conversationWaits",
  ...same("standby", [...fieldsOf("standby"), ...eventsWith("standby"), "channelEvent(kind=edit).standby"]),
  ...same("autoPause", [
    ...fieldsOf("autoPause", "error.pausedCampaign", "channelChange.error.pausedCampaign"),
    ...["concernsAll", "error.pausedCampaign"].map((name) => `channelEvent(kind=receipt).${name}`),
    '"changed" args.error.pausedCampaign',
    '"progress" args.progress.error.pausedCampaign',
    '"retryMessage" args.isForResume',
  ]),
  ...same({ isHarmlessBecause: "An older owner records less, as it always has" }, [
    ...fieldsOf("delivered", "read"),
    ...eventsWith("isAsChat"),
    '"progress" args.progress.time',
  ]),
  '"takeTurns" args.parallel': "parallel",
  'call "waitForTurn" at the owner of a partition': "leaseWaits",
  ...same({ isHarmlessBecause: "No conversation has details or versions while an older hub runs" }, [
    '"exportPage" args.isHidden',
    '"readPeople" args.selection.hasHidden',
    '"follow" args.details',
  ]),
  '"follow" result(item).type = "conversation.updated"': { isHarmlessBecause: "An older hub never asks for it" },
  ...same({ isHarmlessBecause: "The hub that has the request applies it" }, [
    '"conversations" args.linked',
    '"conversations" args.partial',
    '"turnContext" args.alternate',
    '"turnContext" args.documents',
  ]),
  'call "count reads within --person-rate" at the owner of a partition': {
    isHarmlessBecause: "A hub counts by itself if the call fails",
  },
  ...Object.fromEntries(
    ["message", "messageInput", ...["echo", "edit", "message"].map((kind) => `channelEvent(kind=${kind})`)].map(
      (type) => [
        `${type}.automatic`,
        { isHarmlessBecause: "Such a message also has postedBy: bot, which an older hub knows" },
      ],
    ),
  ),
};

test("the protocol of the last release is recorded", () => {
  expect(RELEASES.map(({ version }) => version)).toContain(Release.last().version);
});

test.each(RELEASES)("a hub of $version and a current one understand each other's calls", (release) => {
  const { breaks, additions } = protocolChanges(release.text("hub/protocol.txt"), CURRENT);
  expect(breaks, "These changes break a rolling upgrade. Add a call or an optional field instead").toEqual([]);
  const unlisted = additions.filter((addition) => !(addition in ADDITIONS));
  expect(unlisted, "An older hub does not know these. Gate them in features.ts, and list them in ADDITIONS").toEqual(
    [],
  );
});

test("every listed addition exists", () => {
  const found = RELEASES.flatMap((release) => protocolChanges(release.text("hub/protocol.txt"), CURRENT).additions);
  expect(Object.keys(ADDITIONS).filter((addition) => !found.includes(addition))).toEqual([]);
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

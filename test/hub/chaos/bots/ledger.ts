import type { Message } from "../../../../hub/history/model/schema.ts";
import type { Findings } from "../findings.ts";

export interface Dialogue {
  readonly person: string;
  readonly questions: readonly string[];
  readonly history: readonly Pick<Message, "direction" | "status" | "text">[];
  /** What the person saw, with the time of its arrival. */
  readonly shown: readonly { readonly text?: string | undefined; readonly atMs: number }[];
}

/** A kill interrupts the calls whose results the hub has not stored yet. On a busy machine, that can take this long. */
const UNRECORDED_MS = 3000;

/** Returns the questions that a text answers. */
export const questionsIn = (text = ""): string[] =>
  /^answer:(\S+)/.exec(text)?.[1]?.split(",") ?? [`not an answer: ${text}`];

/** Rule 1: each question has one complete answer in the history. Rule 2: the channel shows those answers. */
export function checkCustomer(dialogue: Dialogue, hubKillsMs: readonly number[], findings: Findings): void {
  const { person, questions, history, shown } = dialogue;
  const textsOf = (direction: string) => history.filter((each) => each.direction === direction).map(({ text }) => text);
  const [asked, answers] = [textsOf("in"), textsOf("out")];
  const answered = answers.flatMap(questionsIn);
  findings.require(asked.join() === questions.join(), 1, `${person} has the questions ${asked.join()}`);
  findings.require(answered.join() === questions.join(), 1, `${person} has the answers ${answers.join(" | ")}`);
  for (const { status, text = "" } of history.filter(({ direction }) => direction === "out"))
    findings.require(status === "sent" && text.endsWith(" end"), 1, `"${text}" of ${person} is ${status}`);
  findings.count("1 questions", questions.length);
  findings.count("1 answers in the history, each to one or more questions", answers.length);

  const texts = shown.map(({ text }) => text);
  const isRepeated = (at: number) => questionsIn(texts[at]).join() === questionsIn(texts[at + 1]).join();
  const kept = texts.filter((_, at) => !isRepeated(at));
  findings.require(kept.join() === answers.join(), 2, `${person} saw ${texts.join(" | ")}`);
  for (const [at, { text, atMs }] of shown.entries()) {
    findings.count("2 answers on the channel while only bots were killed", Number(atMs < hubKillsMs[0]!));
    if (!isRepeated(at)) continue;
    const untilMs = Math.min(atMs + UNRECORDED_MS, shown[at + 1]?.atMs ?? 0);
    // The mock can read a request shortly after its hub was killed.
    const wasKilled = hubKillsMs.some((killMs) => atMs - UNRECORDED_MS / 3 <= killMs && killMs <= untilMs);
    findings.require(wasKilled, 2, `"${text}" of ${person} was repeated, but no kill of a hub interrupted its call`);
    findings.count("2 repeats on the channel, each after a kill of a hub");
  }
}

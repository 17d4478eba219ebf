import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { EndpointInfo } from "../../../../hub/delivery/schema.ts";
import type { Message, MessagePage } from "../../../../hub/history/model/schema.ts";
import { Prng } from "../../../support/prng.ts";
import type { MockChannel, MockRequest } from "../../channels/mock.ts";
import { MockTelegram } from "../../channels/telegram-mock.ts";
import { MockService } from "../../channels/webhook-mock.ts";
import { HubProcess } from "../deployment/hub-process.ts";
import { Deployment } from "../deployment/deployment.ts";

// Kills three bots at random while people ask questions, and after a third of the time the hubs too.

export interface BotRunOptions {
  readonly seed: number;
  readonly seconds: number;
  /** Questions per second. */
  readonly rate: number;
  readonly directory: string;
  /** With a journal, there are three hubs. */
  readonly journal?: "kafka" | "concord" | undefined;
  readonly progress?: (line: string) => void;
}

export interface Customer {
  readonly person: string;
  readonly address: string;
  readonly channel: MockChannel;
  readonly questions: string[];
}

/** A kill interrupts the calls whose results the hub has not stored yet. On a busy machine, that can take this long. */
const UNRECORDED_MS = 3000;
const DRAIN_MS = 180_000;

/** Returns the questions that a text answers. */
const questionsIn = (text = ""): string[] => /^answer:(\S+)/.exec(text)?.[1]?.split(",") ?? [`not an answer: ${text}`];

/** Checks one person's history, and what they saw with its time. Returns the violations and the number of repeats. */
export function checkCustomer(
  questions: readonly string[],
  history: readonly Pick<Message, "direction" | "status" | "text">[],
  seen: readonly { readonly text?: string | undefined; readonly atMs: number }[],
  hubKillsMs: readonly number[],
) {
  const violations: string[] = [];
  const textsOf = (direction: string) => history.filter((each) => each.direction === direction).map(({ text }) => text);
  const [asked, answers] = [textsOf("in"), textsOf("out")];
  if (asked.join() !== questions.join()) violations.push(`the history has the questions ${asked.join()}`);
  if (answers.flatMap(questionsIn).join() !== questions.join())
    violations.push(`the answers are ${answers.join(" | ")}`);
  for (const { direction, status, text } of history)
    if (direction === "out" && (status !== "sent" || text?.endsWith(" end") !== true))
      violations.push(`"${text}" is ${status}`);
  const isRepeated = (at: number) => questionsIn(seen[at]?.text).join() === questionsIn(seen[at + 1]?.text).join();
  const kept = seen.filter((_, at) => !isRepeated(at)).map(({ text }) => text);
  if (kept.join() !== answers.join()) violations.push(`the person saw ${seen.map(({ text }) => text).join(" | ")}`);
  for (const [at, { text, atMs }] of seen.entries()) {
    const untilMs = Math.min(atMs + UNRECORDED_MS, seen[at + 1]?.atMs ?? 0);
    // The mock can read a request shortly after its hub was killed.
    if (isRepeated(at) && !hubKillsMs.some((killMs) => atMs - UNRECORDED_MS / 3 <= killMs && killMs <= untilMs))
      violations.push(`"${text}" was repeated, but no kill of a hub interrupted its call`);
  }
  return { violations, repeats: seen.length - kept.length, answers: answers.length };
}

export async function runBots({ seed, seconds, rate, directory, journal, progress }: BotRunOptions) {
  await using parts = new AsyncDisposableStack();
  const random = new Prng(seed);
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]!;
  const log = (name: string) => parts.adopt(openSync(join(directory, `${name}.log`), "a"), closeSync);
  const [service, telegram] = [parts.use(await new MockService().start()), parts.use(await new MockTelegram().start())];
  const arrivals = new WeakMap<MockRequest, number>();
  for (const channel of [service, telegram])
    channel.chooseFault = (_, request) => void arrivals.set(request, performance.now());
  const kafka = journal === "kafka" ? ({ brokers: 1 } as const) : undefined;
  const hubs = journal
    ? parts.use(await Deployment.start({ directory, hubs: 3, kafka })).hubs
    : [parts.use(await HubProcess.open(join(directory, "hub"), [], { log: log("hub") }))];
  const [first] = hubs as [HubProcess];
  await first.json("PUT", "endpoints/bot", { pull: true });
  await first.json("PUT", "accounts/shop", service.account);
  await first.json("PUT", "accounts/tg", telegram.account);

  // A bot that starts while its hub is down exits, and is started again, as a supervisor would do.
  const [bots, botLog]: [ChildProcess[], number] = [[], log("bots")];
  let isOver = false;
  const startBot = (at: number): void => {
    if (isOver) return;
    const args = [join(import.meta.dirname, "bot.ts"), hubs[at % hubs.length]!.url, first.authorization.slice(7)];
    bots[at] = spawn(process.execPath, args, { stdio: ["ignore", botLog, botLog] });
    bots[at].once("exit", (status) => setTimeout(() => startBot(at), status === null ? 0 : 1000));
  };
  const endBots = (): void => {
    isOver = true;
    for (const bot of bots) bot.kill("SIGKILL");
  };
  process.once("exit", endBots);
  parts.defer(() => {
    process.off("exit", endBots);
    endBots();
  });
  for (const at of [0, 1, 2]) startBot(at);

  // A third of the people are in Telegram's groups, where a streamed answer is one message that is edited.
  const customers = Array.from({ length: rate }, (_, at): Customer => {
    const address = [`c${at}`, String(1000 + at), String(-1000 - at)][at % 3]!;
    const channel = at % 3 === 0 ? service : telegram;
    return { person: `${channel === service ? "shop" : "telegram"}:${address}`, address, channel, questions: [] };
  });
  const post = async (from: string, text: string): Promise<void> => {
    const hook = service.hook({ messages: [{ from, text, channelId: text }] });
    for (;;) {
      const { url } = pick(hubs);
      const response = await fetch(`${url}/v1/hooks/shop`, { method: "POST", ...hook }).catch(() => undefined);
      await response?.body?.cancel();
      if (response?.ok === true) return;
      await delay(200);
    }
  };
  const startedMs = performance.now();
  const isRunning = () => performance.now() < startedMs + 1000 * seconds;
  const ask = async ({ address, channel, questions }: Customer): Promise<void> => {
    while (await delay(random.float() * 2000).then(isRunning)) {
      const text = `q${questions.length}`;
      questions.push(text);
      if (channel === telegram) telegram.say(address, text);
      else await post(address, text);
    }
  };
  let botKills = 0;
  const killBots = async (): Promise<void> => {
    while (await delay(random.float() * 3000).then(isRunning)) if (pick(bots).kill("SIGKILL")) botKills += 1;
  };
  const answersSeen = () => customers.reduce((sum, { channel, address }) => sum + channel.seen(address).length, 0);
  const hubKillsMs: number[] = [];
  const killHubs = async (): Promise<void> => {
    await delay((1000 * seconds) / 3);
    do {
      const hub = pick(hubs);
      progress?.(`kill -9 of the hub at ${hub.url}`);
      hubKillsMs.push(performance.now());
      await hub.stop("SIGKILL");
      await hub.start();
      // The next kill must hit running turns. In a cluster, they resume when the hub's lease has expired.
      const [before, leaseEndsMs] = [answersSeen(), hubKillsMs.at(-1)! + (journal ? 10_000 : 0)];
      while (isRunning() && (answersSeen() < before + rate || performance.now() < leaseEndsMs)) await delay(50);
    } while (await delay(random.float() * 2000).then(isRunning));
  };
  await Promise.all([...customers.map(ask), killBots(), killHubs()]);

  progress?.("waiting for the last answers");
  /** Returns the text of each message after its edits. */
  const textsOf = (channel: MockChannel, address: string) =>
    channel === telegram ? telegram.screen(address).map(({ text }) => text as string) : channel.texts(address);
  const hasLastAnswer = ({ channel, address, questions }: Customer): boolean => {
    const text = textsOf(channel, address).at(-1);
    return questions.length === 0 || (questionsIn(text).at(-1) === questions.at(-1) && text?.endsWith(" end") === true);
  };
  const waitingIn = (path: string) =>
    first.json<EndpointInfo>("GET", path).then(
      ({ waiting }) => waiting,
      () => 1,
    );
  const isIdle = async () =>
    (await Promise.all(["endpoints/bot", "accounts/shop", "accounts/tg"].map(waitingIn))).every((count) => count === 0);
  const deadlineMs = performance.now() + DRAIN_MS;
  while (performance.now() < deadlineMs && !(customers.every(hasLastAnswer) && (await isIdle()))) await delay(200);

  const totals = { questions: 0, answers: 0, repeats: 0, early: 0 };
  const violations: string[] = [];
  for (const { person, address, channel, questions } of customers) {
    const { items } = await first.json<MessagePage>("GET", `people/${person}/messages?limit=1000`);
    const texts = textsOf(channel, address);
    const seen = channel.seen(address).map(({ request }, at) => ({ text: texts[at], atMs: arrivals.get(request)! }));
    const result = checkCustomer(questions, items.reverse(), seen, hubKillsMs);
    violations.push(...result.violations.map((violation) => `${person}: ${violation}`));
    totals.questions += questions.length;
    totals.answers += result.answers;
    totals.repeats += result.repeats;
    totals.early += seen.filter(({ atMs }) => atMs < hubKillsMs[0]!).length;
  }
  const figures = {
    "kills of a bot": botKills,
    "kills of a hub": hubKillsMs.length,
    "1 questions": totals.questions,
    "1 answers in the history, each to one or more questions": totals.answers,
    "2 answers on the channel while only bots were killed": totals.early,
    "2 repeats on the channel, each after a kill of a hub": totals.repeats,
  };
  return { figures, violations };
}

import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Child } from "../../../support/child.ts";
import type { MockChannel, MockRequest } from "../../channels/mock.ts";
import { MockTelegram } from "../../channels/telegram-mock.ts";
import { MockService } from "../../channels/webhook-mock.ts";
import { startLogged } from "../deployment/hub-process.ts";
import type { Run, Scenario } from "../driver.ts";
import { checkCustomer, questionsIn } from "./ledger.ts";

interface Customer {
  readonly person: string;
  readonly address: string;
  readonly channel: MockChannel;
  readonly questions: string[];
  /** A channel delivers one person's questions one after the other. */
  delivering: Promise<void>;
}

const LEASE_MS = 10_000;

/** Kills one of three bots `kills` times while people ask questions, and after a third of those the hubs too. */
export const bots = (kills: number): Scenario => ({
  async play(run) {
    const { clients, findings, random, cluster, options } = run;
    const [service, telegram] = [await run.mock(new MockService()), await run.mock(new MockTelegram())];
    const arrivals = new Map<MockRequest, number>();
    for (const channel of [service, telegram])
      channel.chooseFault = (_, request) => void arrivals.set(request, performance.now());
    const queues = {
      "endpoints/bot": { pull: true },
      "accounts/shop": service.account,
      "accounts/tg": telegram.account,
    };
    for (const [path, settings] of Object.entries(queues)) await run.hubs[0]!.json("PUT", path, settings);
    const workers = startBots(run);

    // A third of the people are in Telegram's groups, where a streamed answer is one message that is edited.
    const customers = Array.from({ length: options.rate }, (_, at): Customer => {
      const address = [`c${at}`, String(1000 + at), String(-1000 - at)][at % 3]!;
      const [prefix, channel] = at % 3 === 0 ? ["shop", service] : ["telegram", telegram];
      return { person: `${prefix}:${address}`, address, channel, questions: [], delivering: Promise.resolve() };
    });
    const ask = async (customer: Customer): Promise<void> => {
      const { address: from, channel, questions, delivering } = customer;
      const text = `q${questions.length}`;
      questions.push(text);
      if (channel === telegram) return void telegram.say(from, text);
      const hook = { path: "hooks/shop", ...service.hook({ messages: [{ from, text, channelId: text }] }) };
      await (customer.delivering = delivering.then(() => clients.confirmInTurn(hook)));
    };

    // Waiting for answers makes the next kill hit running turns.
    const seen = (): number => customers.reduce((sum, { channel, address }) => sum + channel.seen(address).length, 0);
    const answers = (count: number, before = seen()) => run.drain("more answers", () => before + count - seen());
    const killBots = async (count: number): Promise<void> => {
      for (let kill = 0; kill < count; kill++) {
        await answers(random.between(1, options.rate));
        run.step("kills of a bot");
        await random.pick(workers).stop();
      }
    };
    const hubKillsMs: number[] = [];
    const killHubs = async (count: number): Promise<void> => {
      for (let kill = 0; kill < count; kill++) {
        await answers(random.between(1, options.rate));
        hubKillsMs.push(performance.now());
        // In a cluster, the turns of a hub resume when its lease has expired.
        await Promise.all([run.restart("SIGKILL"), delay(cluster === undefined ? 0 : LEASE_MS)]);
        await answers(options.rate);
      }
    };
    {
      using _ = run.offer(() => ask(random.pick(customers)));
      const first = Math.ceil(kills / 3);
      await killBots(first);
      await Promise.all([killBots(kills - first), killHubs(Math.ceil(kills / (cluster === undefined ? 4 : 10)))]);
    }

    /** Returns the text of each message after its edits. */
    const textsOf = ({ channel, address }: Customer) =>
      channel === telegram ? telegram.screen(address).map(({ text }) => text as string) : channel.texts(address);
    const isWaiting = (customer: Customer): boolean => {
      const [text, last] = [textsOf(customer).at(-1), customer.questions.at(-1)];
      return last !== undefined && !(questionsIn(text).at(-1) === last && text?.endsWith(" end") === true);
    };
    await run.drain("the last answers", () => customers.filter(isWaiting).length);
    await run.drain("the queues", () => clients.waiting(...Object.keys(queues)));

    for (const customer of customers) {
      const { person, address, channel, questions } = customer;
      const texts = textsOf(customer);
      const shown = channel.seen(address).map(({ request }, at) => ({ text: texts[at], atMs: arrivals.get(request)! }));
      const history = (await clients.history(person)).messages.toReversed();
      checkCustomer({ person, questions, history, shown }, hubKillsMs, findings);
    }
  },
});

/** Returns the processes of three bots. Each is replaced when it ends, as a supervisor would do. */
function startBots(run: Run): Child[] {
  const workers: Child[] = [];
  const supervise = async (at: number): Promise<void> => {
    const hub = run.hubs[at % run.hubs.length]!;
    const args = [join(import.meta.dirname, "bot.ts"), hub.url, hub.authorization.replace("Bearer ", "")];
    // A bot would exit at once while its hub is down.
    while (
      (await run.waitFor("a bot's hub", () => run.parts.disposed || (hub.isListening && hub.isReady()))) &&
      !run.parts.disposed
    )
      await (workers[at] = startLogged(args, { log: join(run.options.directory, "bots.log") })).exited;
  };
  run.parts.defer(async () => {
    await Promise.all(workers.map((worker) => worker.stop()));
  });
  for (const at of [0, 1, 2]) void supervise(at);
  return workers;
}

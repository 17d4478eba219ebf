import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { mapInParallel } from "../../../../common/concurrency.ts";
import type { CampaignInfo } from "../../../../hub/delivery/campaign-schema.ts";
import type { Failure } from "../../../../hub/history/model/schema.ts";
import { MockService } from "../../channels/webhook-mock.ts";
import { type Call, failureDuring, type Period } from "../calls.ts";
import type { Run, Scenario } from "../driver.ts";

const OFFER = "Spring sale";
const BATCH = 500;
/** While the campaign runs, a call that began before an opt-out can arrive this long after it. */
const IN_FLIGHT_MS = 2000;
/** A pause lasts this long after the hubs have recovered, which gives a wrong call the time to happen. */
const QUIET_MS = 2000;

const addressOf = (number: number): string => `c${number}`;
const isUnreachable = (address: string): boolean => address.endsWith("07");

/** Pauses, resumes and cancels a campaign while its hubs are killed, and compares the counts with what happened. */
export const campaign = (recipients: number): Scenario => ({
  deployment: { flags: ["--partitions=6"] },
  async play(run) {
    const sale = new Campaign(run, await run.mock(new MockService()), recipients);
    await sale.play();
    await sale.check();
  },
});

class Campaign {
  readonly #run: Run;
  readonly #channel: MockService;
  readonly #recipients: number;
  /** The calls with the campaign's message, by address. */
  readonly #calls = new Map<string, Call[]>();
  /** The time from which a person must get no message of the campaign. */
  readonly #optedOutMs = new Map<string, number>();
  /** The times in which the campaign was paused or cancelled. */
  readonly #stopped: Period[] = [];
  readonly #replies: { readonly to: string; readonly text: string }[] = [];
  #accepted = 0;
  /** The people who got the message in an interrupted call, and whom an opt-out or the cancellation spared its repeat. */
  #unrepeated = 0;

  constructor(run: Run, channel: MockService, recipients: number) {
    [this.#run, this.#channel, this.#recipients] = [run, channel, recipients];
    channel.chooseFault = (address, request) => {
      if (request.fields["text"] !== OFFER) return undefined;
      this.#calls.set(address, [...(this.#calls.get(address) ?? []), run.callOf(request)]);
      return isUnreachable(address) ? { respond: { status: 400, json: { reason: "unreachable" } } } : undefined;
    };
  }

  async play(): Promise<void> {
    // The rate leaves messages to pause and to cancel, whatever the size.
    const settings = { perSecond: this.#run.options.rate + this.#recipients / 50, optOutWords: ["stop"] };
    await this.#request("PUT", "accounts/shop", { ...this.#channel.account, ...settings });
    await this.#optOut("before the campaign", 0);
    const run = this.#run;
    const [accepting, optedOut] = [this.#accept(), [...this.#optedOutMs.keys()]];
    run.track(accepting);
    {
      using _ = run.offer(() => this.#reply(optedOut), 2);
      await this.#reached(0.05).then(() => run.restart("SIGKILL"));
      await this.#reached(0.15);
      await this.#paused(async () => {
        await Promise.all([accepting, run.restart("SIGKILL")]);
        await this.#optOut("during a pause", 0);
      });
      await this.#reached(0.25);
      await Promise.all([this.#optOut("while it ran", IN_FLIGHT_MS), run.restart("SIGTERM")]);
      await this.#reached(0.4);
      // This pause and the cancellation each follow a kill at once, so they meet calls with an unknown outcome.
      let restarted = run.restart("SIGKILL");
      await this.#paused(() => restarted);
      await this.#reached(0.6);
      restarted = run.restart("SIGKILL");
      this.#stopped.push({ fromMs: await this.#control("cancel"), toMs: Infinity });
      await restarted.then(() => run.restart("SIGKILL"));
      await run.drain("the campaign to end", async () => (await this.#info()).counts.accepted);
    }
    await run.drain("the replies", () => this.#replies.length - this.#arrivedReplies());
    run.findings.count("5 ordinary replies that reached the channel", this.#arrivedReplies());
  }

  async check(): Promise<void> {
    const { findings } = this.#run;
    this.#run.options.progress?.("Reading the histories");
    const [counts, reasons] = [{ accepted: 0, sent: 0, failed: 0 }, {} as Record<string, number>];
    const addresses = Array.from({ length: this.#recipients }, (_, number) => addressOf(number));
    await mapInParallel(addresses, async (address) => {
      const history = await this.#run.clients.history(`shop:${address}`);
      const messages = history.messages.filter((message) => message.campaign === "spring");
      findings.require(messages.length === 1, 1, `${address} has ${messages.length} messages of the campaign`);
      for (const { status, error } of messages) {
        counts[status as keyof typeof counts] += 1;
        if (error !== undefined) reasons[error.reason] = (reasons[error.reason] ?? 0) + 1;
        this.#checkCalls(address, status, error);
      }
    });
    const info = await this.#info();
    const [reported, stored] = [
      { ...info.counts, ...info.reasons },
      { ...counts, ...reasons },
    ];
    const difference = `The campaign reports ${JSON.stringify(reported)}, but the histories ${JSON.stringify(stored)}`;
    findings.require(isDeepStrictEqual(reported, stored), 1, difference);
    for (const [name, count] of Object.entries(reported)) findings.count(`1 the campaign counts as ${name}`, count);
    const reached = addresses.filter((address) => this.#channel.texts(address).includes(OFFER)).length;
    findings.count("1 people who got the message", reached);
    findings.require(
      reached - this.#unrepeated === info.counts.sent,
      1,
      `${reached} people got the message, not ${info.counts.sent}`,
    );
    for (const reason of ["cancelled", "opted_out", "unreachable"])
      findings.require(reason in reasons, 1, `No message failed as ${reason}, so the run was too small to test that`);
  }

  #checkCalls(address: string, status: string, error: Failure | undefined): void {
    const outcome = error?.reason ?? status;
    const { findings } = this.#run;
    const calls = this.#calls.get(address) ?? [];
    const firstMs = calls[0]?.atMs ?? -Infinity;
    const expected =
      calls.length === 0 ? ["cancelled", "opted_out"] : [isUnreachable(address) ? "unreachable" : "sent"];
    const wasKilled = (call: Call): boolean => failureDuring(call) === "kill -9";
    const isStopped = outcome === "opted_out" || (outcome === "expired" && error?.code === "cancelled");
    if (isStopped && error?.mayHaveArrived === true && calls.every(wasKilled)) {
      // A kill can come between the record of an attempt and its call, which the hub cannot know.
      findings.count(`2 unknown outcomes of messages that ${calls.length > 0 ? "had" : "had not"} arrived`);
      this.#unrepeated += Number(calls.length > 0 && !isUnreachable(address));
    } else findings.require(expected.includes(outcome), 2, `${address} had ${calls.length} calls, and is ${outcome}`);
    findings.count("2 messages both cancelled and sent", Number(outcome === "cancelled" && calls.length > 0));
    for (const [at, call] of calls.slice(0, -1).entries()) {
      const isInterrupted = wasKilled(call) && calls[at + 1]?.life !== call.life;
      findings.require(isInterrupted, 2, `${address} had a repeat of a call that was not interrupted`);
    }
    findings.count("2 repeats of interrupted calls", Math.max(0, calls.length - 1));
    const late = calls.filter(({ atMs }) => this.#stopped.some(({ fromMs, toMs }) => fromMs < atMs && atMs < toMs));
    findings.count("3 calls while paused or cancelled", late.length);
    findings.require(late.length === 0, 3, `${address} got a call while the campaign was stopped`);
    const optedOutMs = this.#optedOutMs.get(address);
    const isUnwanted = firstMs > (optedOutMs ?? Infinity);
    findings.count("4 messages to people who had opted out", Number(isUnwanted));
    findings.require(!isUnwanted, 4, `${address} got the message after opting out`);
    findings.require(outcome !== "opted_out" || optedOutMs !== undefined, 4, `${address} has never opted out`);
  }

  async #accept(): Promise<void> {
    const recipients = this.#recipients;
    for (let first = 0; first < recipients; first += BATCH) {
      const numbers = Array.from({ length: Math.min(BATCH, recipients - first) }, (_, at) => first + at);
      const fields = { account: "shop", id: "offer", text: OFFER, campaign: "spring" };
      await this.#request("POST", "messages", { messages: numbers.map((at) => ({ ...fields, to: addressOf(at) })) });
      this.#accepted += numbers.length;
      await this.#info();
    }
    this.#run.options.progress?.(`${recipients} messages are accepted`);
  }

  /** Writes to a recipient of the campaign, half of the time to one who has opted out. */
  #reply(optedOut: readonly string[]): Promise<void> {
    const { random } = this.#run;
    const to = random.chance(0.5) ? random.pick(optedOut) : addressOf(random.below(this.#recipients));
    const reply = { to, text: `Reply ${this.#replies.length}` };
    this.#replies.push(reply);
    return this.#request("POST", "messages", { ...reply, account: "shop", id: reply.text });
  }

  #arrivedReplies(): number {
    return this.#replies.filter(({ to, text }) => this.#channel.texts(to).includes(text)).length;
  }

  /** One in 200 people writes STOP. Once everybody has a history, a request opts half of them out instead. */
  async #optOut(when: string, slackMs: number): Promise<void> {
    const recipients = this.#recipients;
    const drawn = Array.from({ length: Math.ceil(recipients / 200) }, () =>
      this.#run.random.between(0, recipients - 1),
    );
    const numbers = [...new Set(drawn)].filter((number) => !this.#optedOutMs.has(addressOf(number)));
    await mapInParallel(numbers, async (number) => {
      const from = addressOf(number);
      if (number < this.#accepted && number % 2 === 0)
        await this.#request("PATCH", `people/shop:${from}`, { optedOut: true });
      else {
        const hook = this.#channel.hook({ messages: [{ from, channelId: "stop", text: "STOP" }] });
        await this.#run.clients.confirm({ path: "hooks/shop", ...hook });
      }
      this.#optedOutMs.set(from, performance.now() + slackMs);
    });
    this.#run.findings.count(`4 opt-outs ${when}`, numbers.length);
  }

  async #paused(meanwhile: () => Promise<unknown>): Promise<void> {
    const fromMs = await this.#control("pause");
    await meanwhile();
    await this.#info();
    const before = this.#arrivedReplies();
    await delay(QUIET_MS);
    await this.#run.waitFor("a reply during a pause", () => this.#arrivedReplies() > before);
    this.#stopped.push({ fromMs, toMs: performance.now() });
    await this.#control("resume");
  }

  /** Returns the time of the response. */
  async #control(verb: "pause" | "resume" | "cancel"): Promise<number> {
    await this.#request("POST", `campaigns/spring/${verb}`, {});
    this.#run.step(`requests to ${verb}`);
    return performance.now();
  }

  /** Reads the counts, which must include every message that has been acknowledged. */
  async #info(): Promise<CampaignInfo> {
    const least = this.#accepted;
    const info = await this.#run.clients.get<CampaignInfo>("campaigns/spring");
    const total = info.counts.accepted + info.counts.sent + info.counts.failed;
    const most = Math.min(this.#accepted + BATCH, this.#recipients);
    this.#run.findings.require(least <= total && total <= most, 1, `${total} messages are counted, not ${least}`);
    return info;
  }

  #reached(share: number): Promise<void> {
    return this.#run.drain("more calls of the campaign", () => share * this.#recipients - this.#calls.size);
  }

  /** Makes one attempt at a time, because a late copy of a pause would undo the resume that follows it. */
  #request(method: string, path: string, body: object): Promise<void> {
    return this.#run.clients.confirmInTurn({ method, path, body: JSON.stringify(body) });
  }
}

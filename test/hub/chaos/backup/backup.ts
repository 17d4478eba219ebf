import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { Message, MessageEvent, MessagePage } from "../../../../hub/history/model/schema.ts";
import { Prng } from "../../../support/prng.ts";
import { MockService } from "../../channels/webhook-mock.ts";
import { Clients, STALL_MS } from "../clients.ts";
import type { LoadOptions } from "../delivery/load.ts";
import { eventIn, MockEndpoint } from "../../delivery/endpoint-mock.ts";
import { Findings, type Result } from "../delivery/ledger.ts";
import { type Entry, RestoreLedger } from "./ledger.ts";
import { clusterSite, singleSite, type Site } from "./site.ts";

export interface RestoreChaosOptions extends LoadOptions {
  readonly restores: number;
  /** Without it, there is one hub with its own store. */
  readonly journal?: "kafka" | "concord" | undefined;
}

const ADDRESSES = Array.from({ length: 12 }, (_, at) => `p${at}`);
const personAt = (address: string): string => `shop:${address}`;
const UNCONFIRMED_MAX = 100;
const METHODS = ["with the current folder", "without the current folder", "by hand with the current files"] as const;

/** Runs hubs under load while they are killed, saved and restored, and people are erased. */
export async function runRestores(options: RestoreChaosOptions): Promise<Result> {
  const { directory, journal } = options;
  await using parts = new AsyncDisposableStack();
  const site = await (journal ? clusterSite(directory, journal === "kafka", parts) : singleSite(directory, parts));
  const [channel, endpoint] = [parts.use(await new MockService().start()), parts.use(await new MockEndpoint().start())];
  const run = new Run(site, channel, endpoint, options);
  parts.use(run.clients);
  await run.configure();
  const methods = METHODS.slice(0, site.restoreByHand === undefined ? 2 : 3);
  for (let round = 0; round < options.restores; round++) await run.round(round, methods[round % methods.length]!);
  return await run.finish();
}

class Run {
  readonly clients: Clients;
  readonly #findings = new Findings();
  readonly #ledger = new RestoreLedger(this.#findings);
  readonly #site: Site;
  readonly #channel: MockService;
  readonly #endpoint: MockEndpoint;
  readonly #options: RestoreChaosOptions;
  readonly #random: Prng;
  readonly #requests = new Map<Promise<unknown>, string>();
  /** The people who are being erased get no load. */
  readonly #paused = new Set<string>();
  readonly #followed: MessageEvent[][] = [];
  /** While this is set, half of the people's messages and events wait in the queues. */
  #isFailing = false;

  constructor(site: Site, channel: MockService, endpoint: MockEndpoint, options: RestoreChaosOptions) {
    [this.#site, this.#channel, this.#endpoint, this.#options] = [site, channel, endpoint, options];
    this.#random = new Prng(options.seed);
    this.clients = new Clients(site.hubs, this.#random.fork("clients"), this.#findings);
    for (const mock of [channel, endpoint])
      mock.chooseFault = (address) => (this.#isFailing && /[02468]$/.test(address) ? "fail" : undefined);
    for (const address of ADDRESSES.slice(0, 6)) {
      const events: MessageEvent[] = [];
      this.#followed.push(events);
      void this.clients.follow(personAt(address), events, false);
    }
  }

  /** Saving an account or endpoint again ends its pauses. */
  async configure(): Promise<void> {
    const hub = this.#site.hubs[0]!;
    await hub.json("PUT", "endpoints/app", this.#endpoint.endpoint);
    await hub.json("PUT", "accounts/shop", { ...this.#channel.account, perSecond: 1e5, perSecondInConversation: 1e5 });
  }

  async round(number: number, method: (typeof METHODS)[number]): Promise<void> {
    const [site, random] = [this.#site, this.#random];
    const [before, during, after] = random.shuffle([...ADDRESSES]) as [string, string, string];
    const backup = site.placeFor(`backup-${number}`);
    using load = this.#offerLoad();
    await this.#interruptedBackup(site.placeFor(`interrupted-${number}`));
    this.#isFailing = number % 4 !== 3;
    await delay(random.between(500, 2000));
    await this.#erase(before);

    this.#step("backups");
    const startedMs = performance.now();
    const [saved] = await Promise.all([
      site.run(["hub", "backup", backup, "--fail-on-damage", ...site.flagsFor(random.pick(site.hubs))]),
      delay(random.between(300, 1500)).then(() => this.#erase(during)),
    ]);
    assert.equal(saved.status, 0, saved.text);
    // The lost changes reach the channel, the endpoint and the followers, which then know their ids and numbers.
    this.#isFailing = false;
    await delay(random.between(500, 2000));
    await this.#erase(after);
    await delay(random.between(300, 1000));
    await Promise.all(site.hubs.map((hub) => hub.stop("SIGKILL")));
    load[Symbol.dispose]();

    await this.#restore(backup, `restored-${number}`, method);
    this.#ledger.restored(startedMs);
    await site.start();
    await Promise.all(this.#requests.keys());
    // The command has warned, so the operator erases these people again.
    if (method === "without the current folder") for (const address of [during, after]) await this.#erase(address);
    this.#ledger.checkHistories(await this.#messages());
  }

  async finish(): Promise<Result> {
    const [ledger, findings] = [this.#ledger, this.#findings];
    {
      using _ = this.#offerLoad();
      await delay(2000);
    }
    await Promise.all(this.#requests.keys());
    this.#options.progress?.("Waiting for the queues");
    await this.configure();
    const unannounced = (messages: readonly Message[]): Message[] => {
      const announced = new Set(this.#endpoint.requests.map((request) => eventIn(request).data.text));
      return messages.filter(
        ({ text }) => !announced.has(text) && ledger.entries.get(String(text))?.mayLackEvent !== true,
      );
    };
    let messages = await this.#messages();
    for (const deadlineMs = performance.now() + STALL_MS; performance.now() < deadlineMs;) {
      await delay(500);
      messages = await this.#messages();
      if (messages.every(({ status }) => status !== "accepted") && unannounced(messages).length === 0) break;
    }
    ledger.checkHistories(messages);
    ledger.checkDelivery(messages, new Set(ADDRESSES.flatMap((address) => this.#channel.texts(address))));
    for (const { text, person } of unannounced(messages))
      findings.require(false, 8, `The endpoint got no event for ${text} of ${person}`);

    for (const { headers, fields } of this.#channel.requests)
      ledger.means("webhook-id at the channel", String(headers["webhook-id"]), String(fields["text"]));
    for (const request of this.#endpoint.requests) {
      const { type, data } = eventIn(request);
      const meaning = `${type} ${data.person} ${data.changed} ${data.text}`;
      ledger.means("webhook-id at the endpoint", String(request.headers["webhook-id"]), meaning);
    }
    const events = [...this.#endpoint.requests.map(eventIn), ...this.#followed.flat()];
    for (const { type, data } of events) if (type.startsWith("message.")) ledger.saw(data);
    const figures = Object.entries(findings.figures).sort(([a], [b]) => a.localeCompare(b));
    return { figures: Object.fromEntries(figures), violations: findings.violations };
  }

  #step(name: string): void {
    this.#options.progress?.(name);
    this.#findings.count(name);
  }

  /** A backup whose hub is killed is either complete, or is rejected. */
  async #interruptedBackup(backup: string): Promise<void> {
    const [site, hub] = [this.#site, this.#random.pick(this.#site.hubs)];
    this.#step("backups whose hub was killed");
    const saving = hub.json("POST", "backup", { target: backup }).then(Boolean, () => false);
    await delay(this.#random.between(5, 400));
    await hub.stop("SIGKILL");
    const verify = ["hub", "verify", backup, `--encryption-key-file=${site.keyFile}`];
    const [isSaved, { status, text }] = await Promise.all([saving, site.run(verify), hub.start()]);
    const isRejected = !isSaved && text.includes("is not a complete backup");
    this.#findings.require(status === 0 || isRejected, 6, `The interrupted backup gave: ${text}`);
    this.#findings.count(`6 interrupted backups that were ${status === 0 ? "complete" : "rejected"}`);
  }

  async #restore(backup: string, name: string, method: (typeof METHODS)[number]): Promise<void> {
    const site = this.#site;
    this.#step(`restores ${method}`);
    if (method === "by hand with the current files") return site.restoreByHand?.(backup, name);
    const current = method === "with the current folder" ? [`--current-history=${site.history}`] : [];
    const words = ["hub", "restore", backup, `--encryption-key-file=${site.keyFile}`, ...current];
    words.push(...(await site.moveTo(name)));
    const first = await site.run(words, this.#random.between(500, 4000));
    if (first.status === null) this.#step("restores that were killed and repeated");
    const { status, text } = first.status === null ? await site.run(words) : first;
    // The killed command may have finished its work.
    if (first.status === null && text.includes("is not empty")) return;
    assert.equal(status, 0, text);
    const hasWarned = text.includes("erased after this backup are back");
    this.#findings.require(hasWarned === (current.length === 0), 9, `A restore ${method} printed: ${text}`);
  }

  async #erase(address: string): Promise<void> {
    const person = personAt(address);
    this.#paused.add(address);
    await Promise.all([...this.#requests].flatMap(([request, to]) => (to === address ? [request] : [])));
    await this.clients.confirmInTurn({ method: "DELETE", path: `people/${person}` });
    this.#ledger.erased(person);
    this.#findings.count("erasures");
    this.#paused.delete(address);
  }

  #offerLoad(): Disposable {
    const timer = setInterval(() => this.#offer(), 1000 / this.#options.rate);
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  #offer(): void {
    const address = this.#random.pick(ADDRESSES);
    if (this.#paused.has(address) || this.#requests.size >= UNCONFIRMED_MAX) return;
    const text = `mk${this.#ledger.entries.size}z`;
    const entry: Entry = { person: personAt(address), text, isOutgoing: this.#random.chance(0.65) };
    this.#ledger.entries.set(text, entry);
    const send = {
      path: "messages",
      headers: { "idempotency-key": text },
      body: JSON.stringify({ account: "shop", to: address, text }),
    };
    const hook = {
      path: "hooks/shop",
      ...this.#channel.hook({ messages: [{ from: address, text, channelId: text }] }),
    };
    const attempt = () => (response: string) => {
      entry.confirmedMs ??= performance.now();
      if (entry.isOutgoing) this.#ledger.saw(JSON.parse(response) as Message);
    };
    const request = this.clients
      .confirmInTurn({ ...(entry.isOutgoing ? send : hook), attempt })
      .catch((error: unknown) => this.#findings.violations.push(String(error)))
      .finally(() => this.#requests.delete(request));
    this.#requests.set(request, address);
  }

  async #messages(): Promise<Message[]> {
    const messages: Message[] = [];
    for (const person of ADDRESSES.map(personAt))
      for (let query: string | undefined = ""; query !== undefined;) {
        const page: MessagePage = await this.clients.get(`people/${person}/messages?limit=1000${query}`);
        messages.push(...page.items);
        query = page.cursor && `&cursor=${page.cursor}`;
      }
    return messages;
  }
}

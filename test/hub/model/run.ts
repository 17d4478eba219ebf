import assert from "node:assert/strict";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import type { Engine } from "../../../hub/history/engine.ts";
import type { Message, MessagePatch } from "../../../hub/history/model/schema.ts";
import { Prng } from "../../support/prng.ts";
import { comparable, type Input, Model } from "./model.ts";
import { CHECKS, codeOf, ModelFollower } from "./reader.ts";
import { FAULTS, isInjected } from "../../support/hub/faults.ts";
import { TestHistory } from "../../support/hub/history.ts";

export const GROUP = "group/1";
export const MEMBERS = ["ann", "../bö%2Fb"];
const PEOPLE = [GROUP, ...MEMBERS];
const CONVERSATIONS = ["trip", "Trip", "'; --", "\ufeff😀"];
const WORDS = ["", "plain", "a\0b", "😀", "\ufeff", "é\r\n", "<b>'\"\\", "122097329108006499"];
/** The library cannot set `bulk`, but the history looks for it anywhere in a message. */

export interface Profile {
  /** `many` fills several blocks of a file. `large` splits files and overflows the queues of followers. */
  readonly size: "small" | "many" | "large";
  /** SQL starts a process for each engine, which takes longer than everything else. */
  readonly hasSql: boolean;
}

/**
 * Applies random operations to an engine and to the model. Writes are made by one client, which repeats a request
 * until it gets a response. Flushes, followers and faults run concurrently with it.
 */
export class Run implements AsyncDisposable {
  readonly rig: TestHistory;
  readonly model = new Model();
  readonly trace: string[] = [];
  readonly #random: Prng;
  readonly #profile: Profile;
  #followers: ModelFollower[] = [];
  #flushes: Promise<unknown>[] = [];
  #counter = 0;

  private constructor(rig: TestHistory, random: Prng, profile: Profile) {
    this.rig = rig;
    this.#random = random;
    this.#profile = profile;
  }

  static async start(seed: number, profile: Profile): Promise<Run> {
    const random = new Prng(seed);
    const rig = await TestHistory.open({ partitions: random.pick([1, 1, 3]), encryption: random.chance(0.7) });
    // People whose pseudonyms end alike share a floor, which the model does not know.
    if (new Set(PEOPLE.map((name) => rig.engine.pseudonymOf(name).slice(-4))).size < PEOPLE.length) {
      await rig[Symbol.asyncDispose]();
      return Run.start(seed, profile);
    }
    const delays = random.fork("delays");
    rig.intercept = async (_, perform) => {
      if (delays.chance(0.5)) await (delays.chance(0.1) ? sleep(delays.below(5)) : nextIteration());
      return perform();
    };
    return new Run(rig, random, profile);
  }

  /** @param restarts - the weight of crashes and of clean restarts, which are slow */
  async play(steps: number, restarts: number): Promise<void> {
    const random = this.#random;
    const actions: [weight: number, name: string, run: (person: string) => unknown][] = [
      [20, "append", (person) => this.append(person, random.chance(0.7) ? 1 : random.between(2, 6))],
      [this.#profile.size === "small" ? 0 : 3, "bulk", (person) => this.#bulk(person)],
      [5, "repeat", (person) => this.#repeat(person)],
      [20, "update", (person) => this.update(person)],
      [5, "delete", (person) => this.delete(person)],
      [1, "deleteConversation", (person) => this.#deleteConversation(person)],
      [3, "burst", (person) => this.#burst(person)],
      [3, "upload", (person) => this.upload(person)],
      [0.5, "deleteFile", (person) => this.#deleteFile(person)],
      [0.7, "erase", (person) => this.erase(person)],
      [3, "flush", () => this.flush()],
      [6, "flush in the background", () => this.#flushInBackground()],
      [1.5, "small files", (person) => this.smallFiles(person, 8)],
      [15, "check", (person) => this.#check(person, random.pick(this.#checks))],
      [3, "follow", (person) => this.#follow(person)],
      [10, "read events", () => this.#readEvents()],
      [6, "arm a failure", () => this.rig.arm(random.pick(FAULTS.slice(0, 2)), random.below(12))],
      [2 * restarts, "arm a crash", () => this.rig.arm(random.pick(FAULTS.slice(2)), random.below(12))],
      [restarts, "crash", () => this.rig.crash()],
      [restarts, "return", (person) => this.#return(person)],
      [restarts, "restart", () => this.attempt(() => this.rig.restart())],
    ];
    const total = actions.reduce((sum, [weight]) => sum + weight, 0);
    for (let step = 0; step < steps; step += 1) {
      let choice = random.float() * total;
      const [, name, run] = actions.find(([weight]) => (choice -= weight) < 0)!;
      const person = random.pick(PEOPLE);
      this.trace.push(
        `${step} ${name} ${person} (${this.rig.faults.length} faults, last: ${this.rig.faults.at(-1) ?? ""})`,
      );
      await run(person);
    }
  }

  async checkEverything(): Promise<void> {
    await this.rig.calm();
    await this.#endFlushes();
    for (const person of PEOPLE) {
      for (const check of this.#checks) await this.#check(person, check);
      this.#followers.push(this.#follower(person, 0));
    }
    for (const follower of this.#followers.splice(0)) {
      await this.attempt((engine) => follower.read(engine, Infinity));
      follower.disconnect();
    }
  }

  /** Repeats a request for as long as faults make it fail. */
  async attempt<Result>(request: (engine: Engine) => Promise<Result>): Promise<Result> {
    for (let attempts = 1; ; attempts += 1) {
      await this.rig.recover();
      try {
        return await request(this.rig.engine);
      } catch (error) {
        if (!isInjected(error) || attempts === 10) throw error;
      }
    }
  }

  async append(person: string, count: number, textBytes = 0, fields = {}): Promise<void> {
    const style = this.#random.pick(["id", "id", "id", "key", "key", "neither"]);
    const inputs = Array.from({ length: count }, () => ({
      ...this.#input(person, style === "id", count < 10, textBytes),
      ...fields,
    }));
    const idempotencyKey = style === "key" ? this.#unique("key") : undefined;
    // Without an id or a key, a request cannot be repeated safely.
    if (style === "neither") await this.rig.calm();
    const { messages } = await this.#write(person, (engine) => engine.append(person, inputs, { idempotencyKey }));
    const ids = inputs.map((input, at) => input.id ?? messages[at]!.id);
    assert.deepEqual(
      messages,
      inputs.map((input, at) => this.model.append(person, ids[at]!, input)),
    );
    if (style !== "neither") this.model.of(person).requests.push({ inputs, idempotencyKey, ids });
  }

  async update(person: string): Promise<void> {
    const old = this.#someMessage(person);
    if (old === undefined) return;
    const patch = this.#patch(old);
    const updated = await this.#write(person, (engine) => engine.update(person, old.id, patch));
    assert.deepEqual(comparable(updated), this.model.update(old, patch));
  }

  async delete(person: string): Promise<void> {
    const old = this.#someMessage(person);
    if (old === undefined) return;
    await this.#write(person, (engine) => engine.delete(person, old.id), old.files !== undefined);
    this.model.delete(old);
  }

  async upload(person: string): Promise<void> {
    const content = Buffer.from(this.#random.bytes(this.#random.pick([0, 10, 70_000])));
    const info = await this.attempt((engine) =>
      engine.upload(person, ReadableStream.from([content]), { name: "a.bin" }),
    );
    const history = this.model.of(person);
    history.exists = true;
    history.files.set(info.id, { info, content, owner: history });
  }

  async erase(person: string): Promise<void> {
    const faults = this.rig.faults.length;
    await this.attempt((engine) => engine.erase(person));
    // An erasure that is finished in the background would also redact later messages, which are dated before it.
    if (this.rig.faults.length > faults) {
      await this.rig.calm();
      await this.attempt((engine) => engine.finishErasures());
    }
    for (const follower of this.#followers.filter(({ name }) => name === person)) {
      if (this.model.of(person).exists) await this.attempt((engine) => follower.expectErasure(engine));
      follower.disconnect();
    }
    this.#followers = this.#followers.filter(({ name }) => name !== person);
    this.model.erase(person);
  }

  flush(): Promise<void> {
    return this.attempt((engine) => engine.flush());
  }

  /** More than 16 small files are merged. */
  async smallFiles(person: string, count: number): Promise<void> {
    for (let file = 0; file < count; file += 1) {
      await this.append(person, 1);
      await this.flush();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.rig[Symbol.asyncDispose]();
  }

  get #checks() {
    return (Object.keys(CHECKS) as (keyof typeof CHECKS)[]).filter((name) => name !== "sql" || this.#profile.hasSql);
  }

  #check(person: string, check: keyof typeof CHECKS): Promise<void> {
    this.trace.push(`  ${check} ${person}`);
    const random = this.#random.fork(String((this.#counter += 1)));
    return this.attempt((engine) => CHECKS[check](engine, person, this.model.of(person), random));
  }

  /** If a fault hits the copies or the attachments of an acknowledged write, the next flush must complete them. */
  async #write<Result>(person: string, request: (engine: Engine) => Promise<Result>, hasFiles = false) {
    const faults = this.rig.faults.length;
    const result = await this.attempt(request);
    if ((person === GROUP || hasFiles) && this.rig.faults.length > faults) await this.flush();
    return result;
  }

  #bulk(person: string): Promise<void> {
    // A group's members would get the same load, which only makes the run slower.
    if (person === GROUP) return this.append(person, 10);
    return this.#profile.size === "many" ? this.append(person, 500) : this.append(person, 15, 200_000);
  }

  /** Writes to a person who has only files and is not in memory, before any read. */
  async #return(person: string): Promise<void> {
    await this.flush();
    this.rig.crash();
    await (this.#random.chance(0.5) ? this.#repeat(person) : this.append(person, 1));
  }

  async #repeat(person: string): Promise<void> {
    const { requests, messages } = this.model.of(person);
    if (requests.length === 0) return;
    const { inputs, idempotencyKey, ids } = this.#random.pick(requests);
    const repeated = await this.attempt((engine) => engine.append(person, inputs, { idempotencyKey }));
    assert.deepEqual([repeated.added, repeated.messages.map(comparable)], [0, ids.map((id) => messages.get(id))]);
    const other = inputs.with(-1, { ...inputs.at(-1)!, sender: "somebody else" });
    const code = await this.attempt((engine) => codeOf(engine.append(person, other, { idempotencyKey })));
    assert.equal(code, "CONCORD_IDEMPOTENCY_CONFLICT");
  }

  async #deleteConversation(person: string): Promise<void> {
    const conversation = this.#random.pick(CONVERSATIONS);
    await this.#write(person, (engine) => engine.deleteConversation(person, conversation), true);
    for (const old of this.model.of(person).live) if (old.conversation === conversation) this.model.delete(old);
  }

  /** Writes that do not wait for each other take effect in the order of the calls. */
  async #burst(person: string): Promise<void> {
    await this.rig.calm();
    const { engine } = this.rig;
    const expected: Message[] = [];
    const writes = Array.from({ length: this.#random.between(2, 12) }, async () => {
      const old = this.#random.chance(0.6) ? this.#someMessage(person) : undefined;
      if (old === undefined) {
        const input = this.#input(person, true, true, 0);
        expected.push(this.model.append(person, input.id!, input));
        return (await engine.append(person, [input])).messages[0]!;
      }
      const patch = this.#patch(old);
      expected.push(this.model.update(old, patch));
      return engine.update(person, old.id, patch);
    });
    assert.deepEqual((await Promise.all(writes)).map(comparable), expected);
  }

  async #deleteFile(person: string): Promise<void> {
    const { files } = this.model.of(person);
    const [id] = this.#random.shuffle([...files.keys()]);
    if (id === undefined) return;
    await this.rig.calm();
    await this.rig.engine.deleteFile(person, id);
    files.delete(id);
  }

  #flushInBackground(): void {
    this.#flushes.push(this.rig.engine.flush().catch((error: unknown) => error));
  }

  async #endFlushes(): Promise<void> {
    for (const error of await Promise.all(this.#flushes.splice(0)))
      if (error !== undefined && !isInjected(error))
        assert.equal((error as { code?: string }).code, "CONCORD_STOPPED", error as Error);
  }

  #follower(person: string, after: number): ModelFollower {
    return new ModelFollower(person, this.model.of(person), after, this.#profile.size === "large");
  }

  async #follow(person: string): Promise<void> {
    const { changed, floor } = this.model.of(person);
    const between = changed === 0 ? 0 : this.#random.between(floor + 1, changed);
    const follower = this.#follower(person, this.#random.pick([0, changed, between]));
    if (this.#followers.push(follower) > 6) this.#followers.shift()?.disconnect();
    await this.attempt((engine) => follower.read(engine, 0));
  }

  async #readEvents(): Promise<void> {
    if (this.#followers.length === 0) return;
    const follower = this.#random.pick(this.#followers);
    if (this.#random.chance(0.2)) follower.disconnect();
    const count = this.#random.pick([1, 3, 10, Infinity]);
    await this.attempt((engine) => follower.read(engine, count));
  }

  /** Prefers open messages, so that they get several deltas. */
  #someMessage(person: string): Message | undefined {
    const { live } = this.model.of(person);
    const open = live.filter(({ status }) => status === "open").slice(-2);
    const candidates = open.length > 0 && this.#random.chance(0.5) ? open : live;
    return candidates.length === 0 ? undefined : this.#random.pick(candidates);
  }

  #unique(prefix: string): string {
    return `${prefix}${(this.#counter += 1)}`;
  }

  #text(): string {
    return this.#unique(this.#random.pick(WORDS));
  }

  #input(person: string, hasId: boolean, mayHaveFile: boolean, textBytes: number): Input {
    const random = this.#random;
    const history = this.model.of(person);
    const own = [...history.files.values()].filter(({ owner }) => owner === history);
    const input: Input = { time: new Date(1e12 + 1000 * random.below(1e6)).toISOString() };
    if (hasId) input.id = this.#unique(random.pick(["m", "😀/", "\ufeff"]));
    if (random.chance(0.8)) input.conversation = random.pick(CONVERSATIONS);
    if (random.chance(0.8)) input.role = random.pick(["user", "assistant", "tool"]);
    if (random.chance(0.25)) input.status = "open";
    if (input.status === undefined || random.chance(0.5)) input.text = this.#text() + "x".repeat(textBytes);
    if (random.chance(0.2)) input.content = { parts: [this.#text(), null, 1.5] };
    if (random.chance(0.2)) input.metadata = { tag: this.#text() };
    if (mayHaveFile && own.length > 0 && random.chance(0.3)) input.files = [random.pick(own).info];
    if (person === GROUP && random.chance(0.9)) input.copyTo = random.shuffle(MEMBERS).slice(random.below(2));
    return input;
  }

  #patch({ status, text }: Message): MessagePatch {
    const delta = { delta: this.#text(), offset: Buffer.byteLength(text ?? "") };
    const edits = [{ text: this.#text() }, { content: [this.#text()] }, { metadata: { tag: this.#text() } }];
    if (status !== "open" || this.#random.chance(0.1)) return this.#random.pick(edits);
    return this.#random.chance(0.8)
      ? delta
      : this.#random.pick([{ ...delta, status: "complete" }, { status: "interrupted" }]);
  }
}

import type { Prng } from "../../support/prng.ts";
import type { Judge } from "./judge.ts";
import { type FaultKind, LOG_BYTES } from "./plan.ts";
import type { Scene, Site } from "./site.ts";

const HOUR_MS = 3_600_000;
/** A jump is longer than the time for which the clock stays wrong. Nothing could reveal it otherwise. */
const JUMPS_MS = [60_000, HOUR_MS, 24 * HOUR_MS, 365 * 24 * HOUR_MS];
const VALUE_BYTES = 700;

/** Injects the faults of a run. Each lasts for some seconds, in which another one may begin and end. */
export class BackupFaults {
  readonly #scene: Scene;
  readonly #judge: Judge;
  readonly #random: Prng;

  constructor(scene: Scene, judge: Judge) {
    this.#scene = scene;
    this.#judge = judge;
    this.#random = scene.world.random.fork("faults");
  }

  /** Runs one fault to its end. */
  async inject(site: Site, kinds = this.#scene.plan.faults, depth = 0): Promise<void> {
    const [random, { world }] = [this.#random, this.#scene];
    const kind: FaultKind = random.pick(kinds);
    const others = kinds.filter((each) => each !== kind);
    const meanwhile = async (): Promise<void> => {
      await world.sleep(random.pick([0, 500, 3_000]) * random.float());
      if (depth < 2 && others.length > 0 && random.chance(0.6)) await this.inject(site, others, depth + 1);
      await world.sleep(random.pick([0, 2_000, depth === 0 ? 14_000 : 4_000]) * random.float());
    };
    world.note(`fault: ${kind} at ${site.label}`);
    if (kind === "bursts") await this.#burst(site);
    else if (kind === "shippers") await this.#interruptShipper(site, meanwhile);
    else if (kind === "members") await this.#interruptMembers(site, meanwhile);
    else if (kind === "outages") await this.#outage(meanwhile);
    else if (kind === "losses") await this.#lose(site);
    else await this.#jump(site, meanwhile);
    world.note(`end of fault: ${kind}`);
  }

  async #burst(site: Site): Promise<void> {
    const { world, plan } = this.#scene;
    const bytes = LOG_BYTES * this.#random.pick([0.6, 1.2, 1.7, 4]);
    if (bytes > plan.limits.waitingBytesMax) world.count("a burst exceeds the shipper's buffer");
    for (let left = bytes; left > 0 && site.leader !== undefined; left -= VALUE_BYTES) await site.write(VALUE_BYTES);
  }

  async #interruptShipper(site: Site, meanwhile: () => Promise<void>): Promise<void> {
    const [random, { world }] = [this.#random, this.#scene];
    const host = random.pick(site.hosts);
    const how = random.pick(["is killed", "is killed", "stops", "pauses"] as const);
    world.count(`a shipper ${how}`);
    if (how === "is killed") host.kill();
    else if (how === "stops") await host.stop();
    else host.process.pause(12_000 * random.float());
    await meanwhile();
    host.start();
  }

  async #interruptMembers(site: Site, meanwhile: () => Promise<void>): Promise<void> {
    const [random, { world }] = [this.#random, this.#scene];
    const nodes = random.chance(0.3) ? site.nodes : [site.leader ?? random.pick(site.nodes)];
    const pauses = random.chance(0.3);
    world.count(pauses ? "pause" : "kill");
    if (pauses) for (const { process } of nodes) process.pause(6_000 * random.float());
    else site.stop(nodes);
    await meanwhile();
    site.start();
  }

  async #outage(meanwhile: () => Promise<void>): Promise<void> {
    const { world, bucket } = this.#scene;
    bucket.state = this.#random.pick(["failing", "stalled"] as const);
    world.count(bucket.state === "failing" ? "a bucket fails" : "a bucket stalls");
    await meanwhile();
    bucket.state = "working";
    this.#judge.bucketWorks();
  }

  async #lose(site: Site): Promise<void> {
    const [{ clusterId }, { world, bucket }] = [site, this.#scene];
    const names = [...bucket.files.keys()].filter((name) => name.startsWith(clusterId));
    if (names.length === 0) return;
    const lost = this.#random.chance(0.3) ? names : [this.#random.pick(names)];
    world.count(lost === names ? "a bucket loses all files" : "a bucket loses one file");
    world.note(`lost: ${lost.join(" ")}`);
    for (const name of lost) bucket.files.delete(name);
    this.#judge.filesLost();
    await this.#judge.checkAfterLoss(site);
  }

  async #jump(site: Site, meanwhile: () => Promise<void>): Promise<void> {
    const [random, { world }] = [this.#random, this.#scene];
    const whose = random.pick(["leader", "leader", "member", "shipper", "all"] as const);
    const offsetMs = random.pick(JUMPS_MS) * random.pick([1, -1]);
    const member = (whose === "leader" ? site.leader : undefined) ?? random.pick(site.nodes);
    const set = (toMs: number): void => {
      for (const node of whose === "all" ? site.nodes : whose === "shipper" ? [] : [member]) site.setClock(node, toMs);
      if (whose === "all" || whose === "shipper") for (const host of site.hosts) host.wallOffset = toMs;
    };
    const subject = whose === "all" ? "all clocks jump" : whose === "shipper" ? "a shipper's clock jumps" : undefined;
    world.count(`${subject ?? "a member's clock jumps"} ${offsetMs > 0 ? "ahead" : "back"}`);
    world.note(`clock of ${whose} (${member.name}): ${offsetMs} ms`);
    this.#judge.clockJumps();
    set(offsetMs);
    await site.write();
    if (random.chance(0.6)) await meanwhile();
    set(0);
  }
}

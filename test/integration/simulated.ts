import type { BootstrapPeer } from "../../node/runtime/member/member-options.ts";
import { Prng } from "../support/prng.ts";
import { SimClock } from "../support/simulated/clock.ts";
import { SimMember } from "../support/simulated/member.ts";
import { SimNetwork } from "../support/simulated/network.ts";

const DELAYS = { delayMinMs: 0.1, delayMeanMs: 0.2, lossProbability: 0, replayProbability: 0, corruptProbability: 0 };

export const peerNamed = (name: string) => ({ name, peerUrls: [`http://${name}:2380`] });

/** Simulated time and a network without faults, for tests that start their members one by one. */
export class Simulated {
  readonly clock = new SimClock();
  readonly #prng = new Prng(1);
  readonly network = new SimNetwork(this.clock, this.#prng.fork("network"), DELAYS);

  /** Starts a member, which waits for a cluster unless it is on the list. */
  start(name: string, founding: readonly BootstrapPeer[] = []): SimMember {
    return new SimMember({ clock: this.clock, network: this.network, prng: this.#prng, founding }, peerNamed(name));
  }

  /** Starts the only member of a cluster, and runs until it leads. */
  alone(): SimMember {
    const member = this.start("a", [peerNamed("a")]);
    this.until(() => member.leads);
    return member;
  }

  /** Bootstraps a cluster at this machine version, and returns its three members with the leader first. */
  three(version: number): [SimMember, SimMember, SimMember] {
    const [a, b, c] = [this.start("a"), this.start("b"), this.start("c")];
    const cluster = { clusterId: "00000000000000c1", clusterUid: "", size: 3, awaited: ["b", "c"].map(peerNamed) };
    a.member.bootstrap({ ...cluster, version }, () => undefined);
    this.runFor(2_000);
    if (!a.leads) throw new Error("The bootstrapping member does not lead");
    return [a, b, c];
  }

  /** Fails after a simulated minute. */
  until(holds: () => boolean): void {
    for (const end = this.clock.now + 60_000; !holds();)
      if (!this.clock.step() || this.clock.now > end) throw new Error(`Timed out waiting for ${String(holds)}`);
  }

  runFor(durationMs: number): void {
    const end = this.clock.now + durationMs;
    this.clock.schedule(durationMs, () => undefined);
    while (this.clock.now < end) this.clock.step();
  }
}

import type { Prng } from "../support/prng.ts";
import type { SimNode } from "./node.ts";
import type { Simulation } from "./simulation.ts";

const PROBLEM_MAX_MS = 1_000;

type Loss = "log" | "checkpoint" | "disk";

/**
 * Injects disk faults. A full disk and failing or slow syncs are temporary. A loss is permanent: a flipped bit in a log
 * or checkpoint, or a replaced disk. The next loss waits until all members are intact again, so that every acknowledged
 * write must survive.
 */
export class DiskFaults {
  readonly #simulation: Simulation;
  readonly #random: Prng;

  constructor(simulation: Simulation, random: Prng) {
    this.#simulation = simulation;
    this.#random = random;
  }

  /** Starts a temporary fault, and returns a function that ends it. */
  trouble(node: SimNode): () => void {
    const { faults } = node.disk;
    const kind = this.#random.pick(["full", "failing", "slow"] as const);
    this.#simulation.note(`fault: ${kind} disk of ${node.name}`);
    this.#simulation.count(`${kind} disk`);
    if (kind === "full") faults.spaceBytes = node.disk.usedBytes();
    else if (kind === "failing") faults.syncFails = this.#random.pick([0.05, 1]);
    else faults.slowSyncs = 0.5;
    return () => {
      Object.assign(node.disk.faults, { spaceBytes: Infinity, syncFails: 0, slowSyncs: 0 });
    };
  }

  get troubleMs(): number {
    return this.#random.float() * PROBLEM_MAX_MS;
  }

  /** Causes a loss and returns the node to restart, or undefined if the cluster cannot tolerate a loss now. */
  loss(): SimNode | undefined {
    const { administrator, clock, settings } = this.#simulation;
    if (administrator.desired.size < 3 || !administrator.isCalm) return undefined;
    const node = this.#random.pick([...administrator.desired]);
    const kind = this.#random.pick<Loss>(["log", "log", "checkpoint", "disk"]);
    const crash = (): void => {
      if (node.up) node.kill(this.#random.chance(0.5) ? "kill" : "power");
    };
    if (kind === "checkpoint" && settings.checkpointFaults && node.up) {
      // The running member may find the damage and rewrite the checkpoint before it crashes.
      clock.schedule(this.troubleMs, () => {
        crash();
        if (!node.lostData && !node.removed) node.start();
      });
    } else crash();
    const lost = this.#lose(node, kind);
    if (!lost) return node;
    this.#simulation.note(`fault: ${node.name} loses its ${kind}`);
    this.#simulation.count(kind === "disk" ? "lost disk" : `damaged ${kind}`);
    node.damagedIn = node.incarnation;
    return node;
  }

  #lose(node: SimNode, kind: Loss): boolean {
    if (kind === "disk") {
      node.replaceDisk();
      return true;
    }
    return kind === "log" ? this.#flipInLog(node) : this.#damageCheckpoint(node);
  }

  #flipInLog(node: SimNode): boolean {
    const paths = node.disk.paths().filter((each) => each.includes("/log/"));
    if (paths.length === 0) return false;
    const path = this.#random.pick(paths);
    const used = lastUsedByte(node.disk.read(path));
    if (used === 0) return false;
    node.disk.flipBit(path, this.#random.below(used), this.#random.below(8));
    return true;
  }

  #damageCheckpoint(node: SimNode): boolean {
    const { checkpoints } = node;
    const directories = checkpoints.factory().list();
    const directory = directories.at(-1);
    if (directory === undefined) return false;
    node.hadCheckpointFault = true;
    const pages = checkpoints.pages(directory);
    const page = pages.length === 0 ? undefined : this.#random.pick(pages);
    const kind = this.#random.below(3);
    if (kind === 0 || page === undefined) checkpoints.loseMeta(directory);
    else if (kind === 1) checkpoints.losePage(directory, page);
    else checkpoints.flipBit(directory, page, this.#random.below(1024));
    return true;
  }
}

function lastUsedByte(bytes: Uint8Array): number {
  for (let at = bytes.length - 1; at >= 0; at -= 1) if (bytes[at] !== 0) return at + 1;
  return 0;
}

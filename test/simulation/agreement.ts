import type { Machine } from "../../node/machine/machine.ts";
import { InvariantViolation } from "./invariants.ts";
import type { SimNode } from "./node.ts";

/** Returns whether the nodes have all applied the same entries, up to `revision`. Their states must then be equal. */
export function agree(nodes: readonly SimNode[], revision: number): boolean {
  const machines: Machine[] = [];
  for (const { replica } of nodes) {
    if (replica === undefined || replica.machine.clusterId === "") return false;
    const { machine, core } = replica;
    if (core.applied !== core.commit || !replica.betweenEntries) return false;
    // Compactions and membership changes do not advance the revision.
    if (machine.revision !== revision || core.applied !== nodes[0]?.replica?.core.applied) return false;
    machines.push(machine);
  }
  const hashes = new Set(machines.map(hashOf));
  if (hashes.size !== 1) throw new InvariantViolation(`Members with equal revisions differ: ${[...hashes].join(", ")}`);
  for (const machine of machines) machine.checkInvariants();
  return true;
}

/** Describes how far each node has come, for the message of a cluster that does not converge. */
export function describeProgress(nodes: readonly SimNode[]): string {
  return nodes
    .filter(({ up, isRetired }) => up || !isRetired)
    .map((node) => {
      const status = node.replica?.status;
      if (status === undefined) {
        const state = node.up ? (node.member?.state ?? "") : "down";
        return `${node.name} ${state}${node.lostData ? ", lost its data" : ""}${node.removed ? ", removed" : ""}`;
      }
      return `${node.name} ${status.role} term ${status.term} commit ${status.commit} applied ${status.applied} last ${status.lastIndex} voters ${status.configuration.voters.length}`;
    })
    .join("; ");
}

function hashOf(machine: Machine): string {
  const task = machine.hash();
  try {
    for (;;) {
      const result = task.advance(1000);
      if (result !== undefined) return `${result.hash}@${result.revision}`;
    }
  } finally {
    task.close();
  }
}

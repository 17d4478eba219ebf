import type { AccessObject } from "../../machine/access/objects.ts";
import type { BootstrapCommand, Member } from "../../machine/commands.ts";
import { Machine } from "../../machine/machine.ts";
import type { MemberOptions } from "./member-options.ts";

/** Log index of a new cluster's first checkpoint, regardless of its state. */
export const BOOTSTRAP_INDEX = 1;

export interface NewCluster extends Omit<BootstrapCommand, "type" | "founder" | "initial"> {
  /** Machine version. @default the newest */
  readonly version?: number;
  /** @default the `firstUsers` of the founder */
  readonly access?: readonly AccessObject[];
}

/** Builds the initial state of a new cluster. */
export function firstMachine(
  options: MemberOptions,
  founder: Member,
  { version = Machine.versionMax, access = options.firstUsers?.() ?? [], ...cluster }: NewCluster,
): Machine {
  const machine = new Machine(options.machine);
  machine.apply(
    { index: BOOTSTRAP_INDEX, clusterTimeMs: 0, wallTimeMs: Math.floor(options.environment.wallTime()) },
    { type: "found", founder, ...cluster, initial: { version, access } },
  );
  return machine;
}

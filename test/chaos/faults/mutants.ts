import type { SourceChange } from "../../support/mutant.ts";

/** A deliberate bug, with the fault that reveals it. */
export const MUTANTS: readonly (SourceChange & { readonly fault: string })[] = [
  {
    name: "read-without-quorum",
    file: "node/raft/read-index.ts",
    find: "if (acks < quorumOf(voters.length)) return undefined;",
    replace: "",
    fault: "pause-cut-off",
  },
  {
    name: "write-without-majority",
    file: "node/raft/replication.ts",
    find: "Math.min(majorityIndex(matches), log.durable)",
    replace: "log.durable",
    fault: "halves",
  },
];

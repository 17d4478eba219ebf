import type { Found } from "./copies.ts";
import type { AuditLine } from "./line.ts";

export interface Violation {
  readonly kind: "changed" | "moved" | "removed";
  readonly place: string;
  readonly message: string;
  /** The first line that was removed. */
  readonly missing?: Pick<AuditLine, "chain" | "seq">;
}

/** The intact part of a chain. */
export interface Chain {
  readonly member: string;
  readonly chain: string;
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly lastHash: string;
  readonly lastPlace: string;
  /** The number of requests that the member reported as not recorded. */
  readonly dropped: number;
}

export interface Verification {
  readonly chains: readonly Chain[];
  /** The locations of incomplete lines. The chain continues from the line before such a line. */
  readonly torn: readonly string[];
  /** The locations where a member restarted without a clean shutdown, and may have lost unwritten lines. */
  readonly crashes: readonly string[];
  /** The first violation. */
  readonly flaw: Violation | undefined;
}

/** Verifies the hash chains. They may be interleaved, as in an export of several members. */
export async function verify(lines: AsyncIterable<Found>): Promise<Verification> {
  const chains = new Map<string, Chain>();
  const torn: string[] = [];
  const crashes: string[] = [];
  /** This is tracked by member, because on standard output a restart begins a new chain. */
  const running = new Set<string>();
  let flaw: Violation | undefined;
  for await (const { place, line } of lines) {
    if (flaw !== undefined) {
      // Only the remaining lines show whether a missing line was removed or moved.
      if (typeof line === "string" || !isMissing(flaw, line)) continue;
      flaw = { kind: "moved", place, message: `this line was moved: it belongs before ${flaw.place}` };
    } else if (line === "torn") torn.push(place);
    else if (line === "changed") flaw = { kind: "changed", place, message: "this line was changed" };
    else {
      const known = chains.get(line.chain);
      flaw = known && violationOf(known, line, place);
      if (flaw === undefined) chains.set(line.chain, extended(known, line, place));
      const own = line.event === "log" ? line.operation : undefined;
      if (own === "start" && running.has(line.member)) crashes.push(place);
      if (own === "stop") running.delete(line.member);
      else running.add(line.member);
    }
    if (flaw !== undefined && flaw.kind !== "removed") break;
  }
  return { chains: [...chains.values()], torn, crashes, flaw };
}

function isMissing({ missing }: Violation, { chain, seq }: AuditLine): boolean {
  return missing?.chain === chain && missing.seq === seq;
}

function violationOf(
  { chain, lastSeq, lastHash, lastPlace }: Chain,
  line: AuditLine,
  place: string,
): Violation | undefined {
  const gap = line.seq - lastSeq - 1;
  if (gap < 0)
    return { kind: "moved", place, message: `this line was moved or repeated: it cannot follow ${lastPlace}` };
  if (gap > 0) {
    const message = `${gap === 1 ? "a line was" : `${gap} lines were`} removed before this one`;
    return { kind: "removed", place, message, missing: { chain, seq: lastSeq + 1 } };
  }
  if (line.previous === lastHash) return undefined;
  return { kind: "changed", place: lastPlace, message: `this line was changed: ${place} refers to a different hash` };
}

function extended(known: Chain | undefined, line: AuditLine, lastPlace: string): Chain {
  const { member, chain, seq, hash, operation, count = 0 } = line;
  const dropped = (known?.dropped ?? 0) + (operation === "dropped" ? count : 0);
  return { member, chain, firstSeq: known?.firstSeq ?? seq, lastSeq: seq, lastHash: hash, lastPlace, dropped };
}

import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import { memberManifest } from "./member-manifest.ts";
import { mayRunOn } from "./placement.ts";
import { majority, type MemberView, type View } from "../view.ts";

/**
 * Computes how many more failures a cluster tolerates. Members on the same node or in the same zone fail together, so
 * this counts nodes and zones, and assumes that those with the most members fail first.
 */

/**
 * Returns how many failure domains can fail without a loss of quorum, if the largest fail first.
 *
 * @param groups - the number of healthy voters in each failure domain
 */
export function toleratedFailures(groups: readonly number[], voters: number): number {
  let left = groups.reduce((sum, size) => sum + size, 0);
  let failures = 0;
  for (const size of groups.toSorted((a, b) => b - a)) {
    left -= size;
    if (left < majority(voters)) break;
    failures += 1;
  }
  return failures;
}

/** Groups members by the node that they run on. */
export function byNode(members: readonly MemberView[]): ReadonlyMap<string, readonly MemberView[]> {
  // An unscheduled member is a failure domain of its own.
  return Map.groupBy(members, ({ name, pod }) => pod?.nodeName ?? `without a node: ${name}`);
}

/**
 * Returns how many nodes can fail without a loss of quorum.
 *
 * @param voters - the ready voters
 */
export const nodeTolerance = (voters: readonly MemberView[], size: number): number =>
  toleratedFailures(
    [...byNode(voters).values()].map(({ length }) => length),
    size,
  );

/** Formats a count, such as `1 more node can fail`. */
export const mayFail = (count: number, what: "member" | "node"): string =>
  `${count} more ${what}${count === 1 ? "" : "s"} can fail`;

/** Returns the Degraded condition for members that share nodes, or undefined if sharing costs no fault tolerance. */
export function sharedNodes(view: View, voters: readonly MemberView[]): ConditionValue | undefined {
  const size = voters.length;
  const tolerated = nodeTolerance(voters, size);
  if (size < 3 || tolerated >= size - majority(size)) return undefined;
  const shared = [...byNode(voters)].filter(([, members]) => members.length > 1);
  const where = shared.map(([node, members]) => `${members.map(({ name }) => name).join(" and ")} run on ${node}`);
  const text = `${where.join(", ")}: ${mayFail(tolerated, "node")}`;
  const usable = usableNodes(view);
  const best = toleratedFailures(spreadOver(usable.length, size), size);
  if (usable.length === 1)
    return { status: "False", reason: "OneNode", message: `${text}. No other node is available` };
  if (usable.length > 0 && tolerated >= best && tolerated > 0)
    return {
      status: "False",
      reason: "FullRedundancy",
      message: `${text}. To tolerate more failures, add nodes (${usable.length} available)`,
    };
  const advice =
    usable.length === 0 || tolerated < best
      ? "If no member moves to a free node by itself, create a ConcordOperation with replaceMember"
      : `Only ${usable.length} nodes are available: add or uncordon one`;
  return { status: "True", reason: "SharedNode", message: `${text}. ${advice}` };
}

/** Names of members by zone. A member is left out if its node has no zone or cannot be read. */
function byZone(view: View, members: readonly MemberView[]): ReadonlyMap<string, readonly string[]> {
  const zones = new Map<string, string[]>();
  for (const { name, pod } of members) {
    const node = view.observed.nodes.find((each) => each.name === pod?.nodeName);
    const zone = node?.labels["topology.kubernetes.io/zone"];
    if (zone !== undefined) zones.getOrInsert(zone, []).push(name);
  }
  return zones;
}

/**
 * Returns how many zones can fail without a loss of quorum, or undefined unless the zone of every voter is known.
 *
 * @param voters - the ready voters
 */
export function zoneTolerance(view: View, voters: readonly MemberView[], size: number): number | undefined {
  const zones = [...byZone(view, voters).values()];
  if (zones.length === 0 || zones.flat().length < voters.length) return undefined;
  const sizes = zones.map(({ length }) => length);
  return toleratedFailures(sizes, size);
}

/** Returns a warning if the members span several zones and the loss of one of them would break quorum. */
export function criticalZone(view: View, voters: readonly MemberView[]): string | undefined {
  const zones = byZone(view, voters);
  const [largest] = [...zones].toSorted(([, a], [, b]) => b.length - a.length);
  if (largest === undefined || zones.size < 2 || voters.length - largest[1].length >= majority(voters.length))
    return undefined;
  return `Writes will stop if zone ${largest[0]} fails, because ${largest[1].join(" and ")} run there`;
}

/** Returns the nodes that members can run on. It is empty if the nodes were not listed or cannot be read. */
export function usableNodes(view: View): readonly string[] {
  const manifest = memberManifest(view, view.nextSerial, { serving: false, stopped: false });
  return view.observed.nodes.filter((node) => mayRunOn(manifest, node)).map(({ name }) => name);
}

const spreadOver = (nodes: number, members: number): readonly number[] =>
  Array.from({ length: nodes }, (_, at) => Math.floor(members / nodes) + (at < members % nodes ? 1 : 0));

import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import { memberManifest } from "./member-manifest.ts";
import { mayRunOn } from "./placement.ts";
import { majority, type MemberView, type View } from "../view.ts";

/**
 * How many more failures a cluster survives. Members on one node, or in one zone, fail together. So nodes and zones
 * are counted, and those with the most members are assumed to fail first.
 */

/** @param groups - voters that take part, by what fails at once */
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

/** Members that serve, by the node that they run on. */
export function byNode(members: readonly MemberView[]): ReadonlyMap<string, readonly MemberView[]> {
  const nodes = new Map<string, MemberView[]>();
  for (const member of members) {
    // What runs nowhere shares nothing.
    const name = member.pod?.nodeName ?? `without a node: ${member.name}`;
    nodes.set(name, [...(nodes.get(name) ?? []), member]);
  }
  return nodes;
}

/** @param voters - those that are ready */
export const nodeTolerance = (voters: readonly MemberView[], size: number): number =>
  toleratedFailures(
    [...byNode(voters).values()].map(({ length }) => length),
    size,
  );

/** `1 more node may fail` */
export const mayFail = (count: number, what: "member" | "node"): string =>
  `${count} more ${what}${count === 1 ? "" : "s"} can fail`;

/** What to say where nodes are shared; undefined: nothing is lost by it. */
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
  const advice = usable.length === 0 || tolerated < best ? "" : `. Only ${usable.length} nodes are available: add one`;
  return { status: "True", reason: "SharedNode", message: text + advice };
}

/** Names of members by zone. A member is left out if its node has no zone or cannot be read. */
function byZone(view: View, members: readonly MemberView[]): ReadonlyMap<string, readonly string[]> {
  const zones = new Map<string, string[]>();
  for (const { name, pod } of members) {
    const node = view.observed.nodes.find((each) => each.name === pod?.nodeName);
    const zone = node?.labels["topology.kubernetes.io/zone"];
    if (zone !== undefined) zones.set(zone, [...(zones.get(zone) ?? []), name]);
  }
  return zones;
}

/** Undefined unless the zone of every voter is known. @param voters - those that are ready */
export function zoneTolerance(view: View, voters: readonly MemberView[], size: number): number | undefined {
  const zones = [...byZone(view, voters).values()];
  if (zones.length === 0 || zones.flat().length < voters.length) return undefined;
  const sizes = zones.map(({ length }) => length);
  return toleratedFailures(sizes, size);
}

/** The zone without which no majority is left, where members are in several; undefined: there is none. */
export function criticalZone(view: View, voters: readonly MemberView[]): string | undefined {
  const zones = byZone(view, voters);
  const [largest] = [...zones].toSorted(([, a], [, b]) => b.length - a.length);
  if (largest === undefined || zones.size < 2 || voters.length - largest[1].length >= majority(voters.length))
    return undefined;
  return `Writes will stop if zone ${largest[0]} fails, because ${largest[1].join(" and ")} run there`;
}

/** Where members may run; none while nobody has looked, or nobody may. */
export function usableNodes(view: View): readonly string[] {
  const manifest = memberManifest(view, view.nextSerial, { serving: false, stopped: false });
  return view.observed.nodes.filter((node) => mayRunOn(manifest, node)).map(({ name }) => name);
}

const spreadOver = (nodes: number, members: number): readonly number[] =>
  Array.from({ length: nodes }, (_, at) => Math.floor(members / nodes) + (at < members % nodes ? 1 : 0));

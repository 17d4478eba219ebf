/**
 * Findings about members whose logs or data conflict. Released clients reject a finding with an unknown `code`, so
 * these have the nearest code and a `cause`.
 */
import { listText } from "../text.ts";
import type { ClusterInfo, Finding, MemberHealth } from "./health.ts";

const GUIDE = "docs/operate/diverged.md";

interface Conflict {
  readonly cause: string;
  readonly peers: readonly string[];
}

/** Returns text such as `the history of n2 conflicts with that of n0 and n1`. */
export const conflictText = (name: string, { cause, peers }: Conflict): string =>
  `the ${cause === "data" ? "data" : "history"} of ${name} conflicts with that of ${listText([...peers]) || "the others"}`;

/** Whether a member serves nothing because of a conflict. Its own report counts before the leader's view of it. */
export const hasDiverged = ({ divergence, replication }: Pick<MemberHealth, "divergence" | "replication">): boolean =>
  divergence === undefined ? replication === "diverged" : !divergence.isServing;

/** Returns the finding for a conflict that any member reports. Its code is `noLeader` if no member is known to serve. */
export function divergenceFinding({ members }: ClusterInfo): Finding | undefined {
  const stopped = members.filter(hasDiverged);
  const reporter = [...stopped, ...members].find(({ divergence }) => divergence !== undefined);
  const subject = reporter ?? stopped[0];
  if (subject === undefined) return undefined;
  const conflict = `Members have diverged: ${conflictText(subject.name, subject.divergence ?? { cause: "history", peers: [] })}`;
  const finding = { severity: "critical", cause: "diverged" } as const;
  const involved = members.filter(({ divergence }) => divergence !== undefined).map(({ name }) => name);
  const twoGroups = `stop the members of the group whose writes you can lose: see ${GUIDE}`;
  if (hasTwoGroups(members)) {
    return {
      ...finding,
      code: "endpointMissing",
      message: `${conflict}, and both sides are serving as separate clusters`,
      next: `Each side has a majority of its own member list, so nothing is repaired. Now ${twoGroups}`,
      members: involved,
    };
  }
  if (stopped.length === 0) {
    return {
      ...finding,
      code: "endpointMissing",
      message: conflict,
      next: `Run concord status against both sides. A side without a majority is repaired automatically. If both serve, ${twoGroups}`,
      members: involved,
    };
  }
  const names = stopped.map(({ name }) => name);
  const message = `${conflict}, and ${listText(names)} ${names.length === 1 ? "has" : "have"} stopped serving`;
  if (!isServed(members)) return { ...finding, code: "noLeader", message, next: remedy(members), members: names };
  const next = `The majority serves, so do not restart other members. A diverged member sets its data aside and rejoins automatically. If this lasts, see ${GUIDE}`;
  return { ...finding, code: "recovering", message, next, members: names };
}

function hasTwoGroups(members: readonly MemberHealth[]): boolean {
  const serving = members.filter(({ divergence }) => divergence?.isServing === true);
  return serving.some(({ divergence }) =>
    serving.some(({ id, name }) => divergence?.peers.some((peer) => peer === name || peer === id)),
  );
}

/** A stopped member may still name a leader, so this needs the report of a member that has not stopped. */
function isServed(members: readonly MemberHealth[]): boolean {
  const others = members.filter((member) => member.answers && !hasDiverged(member));
  return others.some(({ role }) => role === "leader") && others.some(({ state }) => state === "running");
}

function remedy(members: readonly MemberHealth[]): string {
  const missing = members.filter(({ role, answers }) => role !== "learner" && !answers).map(({ name }) => name);
  const first =
    missing.length === 0
      ? "If a majority of the voters agrees, it repairs the others within seconds"
      : `Start ${listText(missing)}: if a majority of the voters then agrees, it repairs the others`;
  return `${first}. Otherwise nothing is replaced: choose the member whose data to keep, and recover with "concord snapshot restore <data directory>": see ${GUIDE}`;
}

/** Names the folders of data that a member has set aside. They do not affect its health. */
export function setAsideNotice({
  name,
  setAside = [],
}: MemberHealth): Omit<Finding, "severity" | "members"> | undefined {
  if (setAside.length === 0) return undefined;
  return {
    code: "recovering",
    cause: "setAside",
    message: `${name} has set data aside in its data directory: ${listText(setAside)}`,
    next: `That data may include acknowledged writes that the cluster lacks, and keys that were erased since. Salvage what you need, and then delete it: see ${GUIDE}`,
  };
}

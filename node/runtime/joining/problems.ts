import { type Card, REPLICAS_MAX } from "../../codec/card.ts";
import type { Replica } from "../replica/replica.ts";
import type { Contacts } from "./contacts.ts";
import { agreeOnSize, type Obstacle } from "./rules/arrival.ts";

/** A reason why a replica is not in a working cluster. A `passing` one is normal for a few seconds after a start. */
export interface Problem {
  readonly text: string;
  readonly kind: "passing" | "mistake" | "secondCluster";
}

/** The most addresses or replicas that are named for one kind of problem. */
const NAMED_MAX = 3;
const RECOVERY =
  'Start the missing members with their data. If that is lost, recover with "concord snapshot restore <data directory>" from a replica that has data, or from a backup';

const START_AGAIN = "To start again without its data, stop all replicas and delete their data directories";

const passing = (text: string): Problem => ({ text, kind: "passing" });
const mistake = (text: string): Problem => ({ text, kind: "mistake" });

export const LOST_MAJORITY: Problem = passing(`This member does not reach a majority of the voters. ${RECOVERY}`);

export const EXPELLED =
  "An administrator has removed this member from the cluster, so it stays out. To add it again, start it with an empty data directory";

/** Two processes with one member ID vote twice, and the copies of a single voter each lead a cluster of their own. */
export function twinProblem({ name, urls }: Card): Problem {
  return {
    text: `"${name}" at ${urls.join(", ")} has the same member ID as this replica, so one data directory is a copy of the other. Keep one, and start the other replicas with empty directories`,
    kind: "secondCluster",
  };
}

/** Reports each other cluster that a member has met. */
export function secondClusters(own: Card, heard: readonly Card[]): Problem[] {
  const others = heard.filter(({ clusterId }) => clusterId !== "" && clusterId !== own.clusterId);
  const next = own.isFounding
    ? "This cluster never took a write, so stop its replicas and delete their data directories"
    : "Decide which one to keep, then stop the other's replicas and delete their data directories";
  return [...new Set(others.map(({ clusterId }) => clusterId))].map((other) => ({
    text: `A second cluster, ${other}, has the same secret as cluster ${own.clusterId}. The two share no data and no members. ${next}`,
    kind: "secondCluster",
  }));
}

/** Explains a first search that has not ended, as happens while a name server is silent. */
export function lookupProblem(sources: readonly string[] = []): Problem {
  return passing(`The lookup of ${sources.join(", ")} has not finished. If this lasts, check the name servers`);
}

/** Explains why the addresses that a replica calls have not led it to a cluster. */
export function contactProblems(own: Card, contacts: Contacts): Problem[] {
  const refusals: Problem[] = [];
  const silent: Problem[] = [];
  const awaited: Problem[] = [];
  const obstacles = new Set<string>();
  for (const [url, meeting] of contacts.meetings) {
    if (meeting === undefined) awaited.push(passing(`No replica has responded at ${url} yet`));
    else if (meeting.type === "met") obstacles.add(meeting.card.obstacle ?? "");
    else if (meeting.type === "unreachable") silent.push(passing(`No replica responds at ${url}: ${meeting.reason}`));
    else refusals.push(mistake(`The process at ${url} ${meeting.reason}`));
  }
  obstacles.delete("");
  const sizes = contacts.heard.filter((card) => !agreeOnSize(own, card)).map((card) => mistake(otherSize(own, card)));
  return [refusals, sizes, [...obstacles].map(passing), silent, awaited].flatMap((each) => each.slice(0, NAMED_MAX));
}

function otherSize(own: Card, other: Card): string {
  return `This replica has size ${own.sizes[0]}, but "${other.name}" has size ${other.sizes[0]}. Give all replicas the same size, or name the old one in previousSize (--previous-size) to change it`;
}

/** Returns why the replica that sent `card` cannot be added, for that replica to report. */
export function obstacleTo(
  card: Card,
  own: Card,
  replica: Replica | undefined,
  contacts: Contacts,
): string | undefined {
  const members = replica?.machine.members() ?? [];
  if (members.some(({ id }) => id === card.id)) return undefined;
  const [url = ""] = card.urls;
  const meeting = contacts.meetingAt(url);
  if (!contacts.isReached(card) && (meeting !== undefined || own.urls.includes(url))) {
    const why = meeting === undefined || meeting.type === "met" ? "another replica responds there" : meeting.reason;
    return `"${own.name}" cannot reach this replica at its address ${url}: ${why}. Allow that connection, or set advertisePeerUrls (--initial-advertise-peer-urls)`;
  }
  // Another member's list may be stale, and still have the caller under its former ID.
  if (replica?.inOffice !== true) return undefined;
  if (members.some(({ id, name }) => name === card.name && (id === own.id || replica.transport.connected(id))))
    return `A running member already has the name "${card.name}". Give each replica its own name, or none`;
  return members.length >= REPLICAS_MAX ? `The cluster has ${REPLICAS_MAX} members, which is the limit` : undefined;
}

export function lostCluster(seen: string): string {
  return `This replica has seen cluster ${seen}, so it does not found a new, empty one. Start a member of that cluster, or restore a backup. ${START_AGAIN}`;
}

/** Explains a decision to wait. */
export function waitingProblem(obstacle: Obstacle, own: Card, heard: readonly Card[], reached: number): Problem {
  switch (obstacle) {
    case "lostCluster": {
      const other = heard.find(({ clusterId }) => clusterId !== "");
      return passing(
        other === undefined
          ? lostCluster(own.seen)
          : `This replica has seen cluster ${own.seen}, but finds only cluster ${other.clusterId}. To join that one, delete this replica's data directory`,
      );
    }
    case "vetoed": {
      const { name = "", seen = "" } = heard.find((card) => card.seen !== "" || !card.mayFound) ?? {};
      const why = seen === "" ? "is not allowed to found one" : `has seen cluster ${seen}. ${START_AGAIN}`;
      return passing(`No new cluster is founded, because "${name}" ${why}`);
    }
    case "forbidden":
      return passing("No cluster was found, and founding one is forbidden by found: false (--found=false)");
    case "refused":
      return passing("No new cluster is founded, because the processes that refuse this replica may be a cluster");
    case "searching":
      return passing("No new cluster is founded before the search for an existing one is complete");
    case "tooFew":
      return passing(`A new cluster needs ${own.sizes[0]} replicas, and this one has found ${reached + 1} with itself`);
    case "noProposal":
      return passing("The other replicas have not agreed to found a cluster yet; their logs say why");
  }
}

export function foundingProblem(size: number, members: number): Problem {
  return passing(
    `A new cluster takes no writes before it has ${size} voters, and only ${members} of them joined so far. Start the others, or see their logs for why they wait`,
  );
}

/** Explains why a replica that has found its cluster is not a member yet. */
export function joiningProblem(clusterId: string, heard: readonly Card[]): Problem {
  const members = heard.filter((card) => card.clusterId === clusterId);
  if (members.length === 0) return passing(`This replica has not reached a member of cluster ${clusterId} yet`);
  const hasLeader = members.some(({ leaderUrls }) => leaderUrls.length > 0);
  return passing(
    hasLeader
      ? `This replica is waiting to be added to cluster ${clusterId}`
      : `The members of cluster ${clusterId} that this replica reaches have no leader. If this lasts, they have lost their majority. ${RECOVERY}`,
  );
}

import { ConcordError } from "../../../common/errors.ts";
import type { Machine } from "../../machine/machine.ts";
import { isMember } from "../../raft/membership.ts";
import { type MemberId, NONE } from "../../raft/types.ts";
import type { ProbeResponse, Transport } from "../../transport/transport.ts";
import type { Replica } from "../replica/replica.ts";
import type { BootstrapPeer, MemberOptions } from "./member-options.ts";
import { idsOf } from "./notes.ts";

/**
 * Describes in one sentence how `--initial-cluster` disagrees with the member's data, which means that the user
 * expected another cluster. A list that the cluster has outgrown is normal.
 */
export function ignoredList(initialCluster: readonly BootstrapPeer[], machine: Machine): string | undefined {
  const known = [...machine.members(), ...machine.founding.awaited];
  const isKnown = ({ name, peerUrls }: BootstrapPeer): boolean =>
    known.some(
      (member) =>
        // A standalone embedded store has no peer URLs.
        member.name === name && (peerUrls.length === 0 || member.peerUrls.some((url) => peerUrls.includes(url))),
    );
  if (known.length === 0 || initialCluster.every(isKnown)) return undefined;
  const members = known.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(",");
  return `The data directory belongs to cluster ${machine.clusterId} (${members}), so --initial-cluster is ignored. To create a new cluster, use an empty directory`;
}

/**
 * Probes this member's registered address for another process with the same data. That happens when a copy of the data
 * directory is started alongside the original, and the two would send contradictory messages.
 *
 * @param done - receives the error, or undefined if no such process responds
 */
export function findTwin(
  memberId: MemberId,
  machine: Machine,
  transport: Transport,
  { name, peerUrls, notes }: MemberOptions,
  done: (error: ConcordError | undefined) => void,
): void {
  // The checkpoint may still have the member under a former ID.
  const own = machine.members().find(({ id }) => idsOf(notes, memberId).includes(id));
  // At its own address, the member would only reach itself or find the port taken.
  const elsewhere = own?.peerUrls.filter((url) => !peerUrls.includes(url)) ?? [];
  // A copy of a single-member cluster conflicts with nobody. Members that joined since the last checkpoint are still
  // only in the log.
  const isAlone = machine.members().length < 2 && machine.founding.size < 2;
  if (isAlone || elsewhere.length === 0) {
    done(undefined);
    return;
  }
  transport.probe(elsewhere, (_error, response) => {
    if (response?.memberId !== memberId) {
      done(undefined);
      return;
    }
    const message = `This data directory is a copy: "${response.memberName}" at ${elsewhere.join(", ")} has the same member id. Start "${name}" with an empty directory, and add it to the cluster`;
    done(new ConcordError("CONCORD_DATA_DIR_LOCKED", message, { details: { memberId, peerUrls: elsewhere } }));
  });
}

/** Returns the members that a probe reports, including the initial members that are still to be added. */
export function probedMembers(machine: Machine | undefined): ProbeResponse["members"] {
  if (machine === undefined) return [];
  const awaited = machine.founding.awaited.map(({ name }) => ({ id: NONE, name, joined: false }));
  // The process that owns the data directory knows the member by the ID that it generated itself.
  const members = machine.members().map(({ id, name, joined, drawnId = id }) => ({ id: drawnId, name, joined }));
  return [...members, ...awaited];
}

/**
 * Whether to refuse `id` as a removed member. A member that is cut off, or waits to be added under a new ID, refuses
 * none: it may have another log than the leader, in which that removal never happened.
 */
export function knowsRemoval(replica: Replica | undefined, id: MemberId): boolean {
  if (replica?.machine.isRemoved(id) !== true || replica.core.leader === id) return false;
  return !replica.quorum.isCutOff && isMember(replica.core.configuration, replica.memberId);
}

import { ConcordError } from "../../contract/errors.ts";
import type { Machine } from "../../machine/machine.ts";
import type { MemberId } from "../../raft/types.ts";
import type { Transport } from "../../transport/transport.ts";
import type { FoundingPeer, MemberOptions } from "./member-options.ts";

/**
 * Describes in one sentence how a member's founding list disagrees with its data, which means that the user expected
 * another cluster. A list that the cluster has outgrown is normal.
 */
export function ignoredList(initialCluster: readonly FoundingPeer[], machine: Machine): string | undefined {
  const known = [...machine.members(), ...machine.founding.awaited];
  const isKnown = ({ name, peerUrls }: FoundingPeer): boolean =>
    known.some(
      (member) =>
        // A standalone embedded store has no peer URLs.
        member.name === name && (peerUrls.length === 0 || member.peerUrls.some((url) => peerUrls.includes(url))),
    );
  if (known.length === 0 || initialCluster.every(isKnown)) return undefined;
  const members = known.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(",");
  return `The data directory belongs to cluster ${machine.clusterId} of ${members}; --initial-cluster is not used. For a new cluster use an empty directory`;
}

/**
 * Looks for another process with this member's data, where the cluster knows it: the data directory was copied, and the
 * copy started beside the original. The others would hear two that contradict each other.
 *
 * @param done - with the error; undefined when there is none, or nobody answers there.
 */
export function findTwin(
  memberId: MemberId,
  machine: Machine,
  transport: Transport,
  { name, peerUrls }: MemberOptions,
  done: (error: ConcordError | undefined) => void,
): void {
  const own = machine.members().find(({ id }) => id === memberId);
  // Its own address would be answered by itself, or is taken.
  const elsewhere = own?.peerUrls.filter((url) => !peerUrls.includes(url)) ?? [];
  // Of a cluster of one a copy contradicts nobody. What has joined since the last checkpoint is in the log still.
  const isAlone = machine.members().length < 2 && machine.founding.size < 2;
  if (isAlone || elsewhere.length === 0) {
    done(undefined);
    return;
  }
  transport.probe(elsewhere, (_error, answer) => {
    if (answer?.memberId !== memberId) {
      done(undefined);
      return;
    }
    const message = `Another process at ${elsewhere.join(", ")} says that it is "${answer.memberName}", with the same data: this data directory is a copy. Give "${name}" an empty one, and add it to the cluster`;
    done(new ConcordError("CONCORD_DATA_DIR_LOCKED", message, { details: { memberId, peerUrls: elsewhere } }));
  });
}

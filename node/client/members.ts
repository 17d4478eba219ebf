import { ConcordError } from "../../common/errors.ts";
import type { MemberStatus } from "../contract/admin.ts";
import { oneLine, quotedText } from "../contract/text.ts";
import type { AdminClient } from "./admin-client.ts";
import type { CallOptions } from "./http-connection.ts";

export type MemberList = Pick<MemberStatus, "members" | "leaderId" | "health">;
interface NamedMembers {
  readonly members: readonly { readonly id: string; readonly name: string }[];
}

export const looksLikeId = (text: string): boolean => /^[\da-f]{16}$/i.test(text);

/**
 * Returns the ID of the member with this ID or, failing that, this name. etcdctl prints IDs without leading zeros.
 *
 * @throws ConcordError `CONCORD_MEMBER_NOT_FOUND`, or `CONCORD_INVALID_ARGUMENT` if several members have the name
 */
export function memberId({ members }: NamedMembers, idOrName: string): string {
  if (members.some(({ id }) => id === idOrName)) return idOrName;
  const named = members.filter(({ name }) => name !== "" && name === idOrName).map(({ id }) => id);
  if (named.length > 1) {
    const message = `Several members have the name ${quotedText(idOrName)}. Pass one of their ids: ${named.join(", ")}`;
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", message);
  }
  const found = named[0] ?? members.find(({ id }) => id === idOrName.toLowerCase().padStart(16, "0"))?.id;
  if (found !== undefined) return found;
  const known = members.map(({ id, name }) => (name === "" ? id : oneLine(name))).join(", ") || "none yet";
  const message = `No member has the id or name ${quotedText(idOrName)}. The members are: ${known}`;
  throw new ConcordError("CONCORD_MEMBER_NOT_FOUND", message);
}

/** Like `memberId`, but accepts an unknown ID, because the leader may know a member that this list lacks. */
export function memberIdOrGiven(list: NamedMembers, idOrName: string): string {
  return looksLikeId(idOrName) && !list.members.some(({ name }) => name === idOrName)
    ? idOrName
    : memberId(list, idOrName);
}

/** Any user may list the members, but an administrator sees more details. */
export async function membersOf(admin: AdminClient, options?: CallOptions): Promise<MemberList> {
  try {
    return await admin.status(options);
  } catch (error) {
    if (!ConcordError.is(error) || error.code !== "CONCORD_PERMISSION_DENIED") throw error;
    const { health } = await admin.storeStatus(options);
    if (health === undefined) throw error;
    const members = health.members.map(({ id, name, role, answers, peerUrls, clientUrls }) => ({
      id,
      name,
      peerUrls,
      clientUrls,
      learner: role === "learner",
      matchIndex: -1,
      active: answers,
      caughtUp: false,
    }));
    return { members, health, leaderId: health.members.find(({ role }) => role === "leader")?.id ?? "" };
  }
}

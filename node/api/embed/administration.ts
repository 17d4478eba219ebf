import { MEMBER } from "../../machine/access/objects.ts";
import { checkedOptions, objectOf, textOf, unexpected, wholeNumber } from "../../client/store/checks.ts";
import { type BackendOptions, REQUEST_OPTIONS, type RequestOptions } from "../../client/store/backend.ts";
import { lenientOptions } from "../../client/store/lenient.ts";
import type { NodeApi } from "../../runtime/node-api.ts";
import { answerOf } from "../../service/refusals.ts";

/** Changes of the membership, of the machine version and of alarms, as the admin door makes them. */
export interface Administration extends Pick<
  NodeApi,
  "addLearner" | "promote" | "remove" | "transfer" | "grant" | "raiseVersion"
> {
  /**
   * Lowers the alarm NOSPACE of a member, or of all. A member does so by itself once a tenth of its quota is free, and sets
   * it again while it is full: this is for members that do not answer any more.
   */
  disarm(memberId?: string): Promise<void>;
}

const requestOptions = (options: RequestOptions): BackendOptions =>
  checkedOptions(lenientOptions("admin", options, REQUEST_OPTIONS));

/** What an embedding program gives is judged before the loop has it. */
export function administration(node: NodeApi): Administration {
  return {
    addLearner: async (request, options = {}) => {
      const { name, peerUrls } = objectOf("The member", request, "{ name, peerUrls }");
      if (name === "") throw unexpected("name", name, "the --name that the member runs with");
      if (!Array.isArray(peerUrls)) throw unexpected("peerUrls", peerUrls, "an array of URLs");
      const urls = Array.from(peerUrls as readonly string[], (url) => textOf("A peer URL", url));
      return node.addLearner({ name: textOf("name", name), peerUrls: urls }, requestOptions(options));
    },
    promote: async (id, options = {}) => node.promote(textOf("id", id), requestOptions(options)),
    remove: async (id, options = {}) => node.remove(textOf("id", id), requestOptions(options)),
    transfer: async (to, options = {}) => node.transfer(textOf("to", to), requestOptions(options)),
    raiseVersion: async (options = {}) => node.raiseVersion(requestOptions(options)),
    disarm: async (memberId = "") => {
      const command = {
        type: "alarm",
        action: "clear",
        alarm: "noSpace",
        member: textOf("memberId", memberId),
      } as const;
      answerOf(await node.propose(command, { actor: MEMBER }), "ok");
    },
    grant: async (request) => {
      const { clusterId, clusterUid, size } = objectOf("The grant", request);
      return node.grant({
        clusterId: textOf("clusterId", clusterId),
        clusterUid: textOf("clusterUid", clusterUid),
        size: wholeNumber("size", size, 1),
      });
    },
  };
}

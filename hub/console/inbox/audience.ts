import { visible } from "../../../common/console/text/bytes.ts";
import type { Audience } from "../../history/model/schema.ts";

const ON_SITE = "The person sees it only if your site shows this history.";

/** Returns the label of the reply box and a hint about who sees the reply. Replies are never private notes. */
export function labelsOf({ kind, account = "" }: Audience): [label: string, hint: string] {
  const through = `through ${visible(account)}`;
  if (account === "sandbox") return [`Reply ${through}`, "This is a test. No real customer gets your reply."];
  const labels: Record<Audience["kind"], [string, string]> = {
    copy: ["Add to this person's copy", `The group does not get it. ${ON_SITE}`],
    import: ["Add to the imported chat", `The original app does not get it. ${ON_SITE}`],
    nobody: ["Add to this conversation", `The customer has not written here, and gets no message. ${ON_SITE}`],
    chat: ["Reply in the web chat", "The customer sees your reply at once, or when they return."],
    group: [`Reply to the group ${through}`, "Every member sees your reply."],
    public: [`Post ${through}`, "Everybody in this channel or group sees your post."],
    direct: [`Reply ${through}`, "The customer gets your reply."],
  };
  return labels[kind];
}

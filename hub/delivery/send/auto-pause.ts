import type { Message } from "../../history/internal.ts";
import type { Context } from "../context.ts";

/**
 * Returns whether an error pauses a message's campaign, which it does only if it concerns all other messages too.
 *
 * @param scope - what the error concerns: all messages with this content, or all messages of the account
 */
export function pausesCampaign(
  campaigns: Context["campaigns"],
  message: Message,
  scope: "content" | "account",
): boolean {
  if (message.campaign === undefined || message.autoPause === false) return false;
  const { accounts = [], templates = [] } = campaigns.find(campaigns.idOf(message.campaign)) ?? {};
  return accounts.length <= 1 && (scope === "account" || templates.length <= 1);
}

/**
 * Pauses the campaign of a message, after an error that its other messages would get too. A person must resume it,
 * because a channel does not tell when its limit allows more.
 */
export async function pauseCampaignOf({ campaigns, logger }: Context, message: Message, cause: string): Promise<void> {
  const id = campaigns.idOf(message.campaign ?? "");
  await campaigns.change(id, (old) => {
    if (old?.state !== "active") return old;
    logger.warn('A campaign has paused itself. "concord hub campaign list" shows why', {
      event: "campaign.paused_itself",
      account: message.account,
    });
    return { ...old, state: "paused", pausedBecause: cause };
  });
}

import type { Message } from "../../history/internal.ts";
import type { Context } from "../context.ts";

/** Pauses the campaign of a message with `autoPause`, after an error that its other messages would get too. */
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

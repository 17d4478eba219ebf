import type { Command } from "commander";
import { usageError } from "../../common/errors.ts";
import { examples, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { Hub } from "../client/hub.ts";
import type { CampaignInfo } from "../delivery/campaign-schema.ts";
import type { Page } from "../history/model/schema.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { formatTable, oneLine } from "./format.ts";
import { repeatable, TEXT } from "./options.ts";

const PAGE_ITEMS = 500;

const CALLS = [
  ["show", "show a campaign's state, counts and reasons of failures", "getCampaign"],
  ["pause", "hold a campaign's waiting messages", "pauseCampaign"],
  ["resume", "continue a paused campaign", "resumeCampaign"],
  ["cancel", "end a campaign permanently; its waiting messages fail", "cancelCampaign"],
] as const;

/** Adds the command `campaign`. */
export function registerCampaigns(hub: Command, io: StreamingIo): void {
  const parent = hub.command("campaign").description("messages to many people: progress, pause, cancel and retry");
  parent.addHelpText("after", examples("hub campaign pause spring", "hub campaign retry spring --reason template"));
  clientCommand(parent, "list", "list the campaigns, newest first").action(async (flags: ClientFlags) => {
    const items = await all(flags, (at, cursor) => at.listCampaigns({ cursor, limit: PAGE_ITEMS }));
    print(io, flags.output, { items }, () => formatCampaigns(items));
  });
  for (const [verb, description, method] of CALLS)
    clientCommand(parent, `${verb} <name>`, description).action(async (name: string, flags: ClientFlags) => {
      const info = await withHub(flags, (at) => at[method](checked(name)));
      print(io, flags.output, info, () => formatCampaigns([info]));
    });
  clientCommand(parent, "failed <name>", "list the recipients whose messages have failed").action(
    async (name: string, flags: ClientFlags) => {
      const read = (at: Hub, cursor?: string) => at.listCampaignFailures(checked(name), { cursor, limit: PAGE_ITEMS });
      const items = await all(flags, read);
      const rows = items.map(({ person, id, error }) => ({ person, id, ...error }));
      print(io, flags.output, { items }, () => formatTable(["person", "id", "reason", "code", "detail"], rows));
    },
  );
  clientCommand(parent, "retry <name>", "send the failed messages again")
    .addOption(repeatable("--reason <reason>", "only these; the default is all except cancelled and opted_out", TEXT))
    .action(async (name: string, flags: ClientFlags & { readonly reason?: string[] }) => {
      const request = flags.reason?.length ? { reasons: flags.reason } : {};
      const report = await withHub(flags, (at) => at.retryCampaign(checked(name), request));
      print(io, flags.output, report, () => `Messages of "${oneLine(name)}" that wait again: ${report.retried}\n`);
    });
}

function checked(name: string): string {
  if (/^\.{0,2}$/.test(name))
    throw usageError(`"${name}" is not the name of a campaign. Run "concord hub campaign list"`);
  return name;
}

function all<Item>(flags: ClientFlags, read: (hub: Hub, cursor?: string) => Promise<Page<Item>>): Promise<Item[]> {
  return withHub(flags, async (hub) => {
    const items: Item[] = [];
    for (let page = await read(hub); ; page = await read(hub, page.cursor)) {
      items.push(...page.items);
      if (page.cursor === undefined) return items;
    }
  });
}

function formatCampaigns(campaigns: readonly CampaignInfo[]): string {
  const rows = campaigns.map(({ counts, accounts, reasons, ...info }) => ({
    ...info,
    ...counts,
    accounts: accounts.join(", "),
    reasons: Object.entries(reasons)
      .map(([reason, count]) => `${reason}: ${count}`)
      .join(", "),
  }));
  return formatTable(["name", "state", "accounts", "created", "accepted", "sent", "failed", "reasons"], rows);
}

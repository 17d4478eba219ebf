import type { Command } from "commander";
import { ConcordError, usageError } from "../../common/errors.ts";
import { examples, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { Hub } from "../client/hub.ts";
import type { CampaignInfo } from "../delivery/campaign-schema.ts";
import { missingField, type MissingPerson } from "../history/model/partial.ts";
import type { Page } from "../history/model/schema.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { formatTable, oneLine, warnOfMissing } from "./format.ts";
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
    const { items } = await all(flags, (at, cursor) => at.listCampaigns({ cursor, limit: PAGE_ITEMS }));
    print(io, flags.output, { items }, () => formatCampaigns(items));
  });
  for (const [verb, description, method] of CALLS)
    clientCommand(parent, `${verb} <name>`, description).action(async (name: string, flags: ClientFlags) => {
      const info = await withHub(flags, (at) => at[method](checked(name)));
      print(io, flags.output, info, () => formatCampaigns([info]));
    });
  clientCommand(parent, "failed <name>", "list the recipients whose messages have failed")
    .option("--allow-partial", "go on without the people who cannot be read, and name them")
    .action(async (name: string, flags: ClientFlags & { readonly allowPartial?: boolean }) => {
      const options = { limit: PAGE_ITEMS, partial: flags.allowPartial };
      const list = await all(flags, (at, cursor) => at.listCampaignFailures(checked(name), { ...options, cursor }));
      const rows = list.items.map(({ person, id, error }) => ({ person, id, ...error }));
      print(io, flags.output, list, () => formatTable(["person", "id", "reason", "code", "detail"], rows));
      warnOfMissing(io, list);
    });
  clientCommand(parent, "retry <name>", "send the failed messages again")
    .addOption(repeatable("--reason <reason>", "only these; the default is all except cancelled and opted_out", TEXT))
    .action(async (name: string, flags: ClientFlags & { readonly reason?: string[] }) => {
      const request = flags.reason?.length ? { reasons: flags.reason } : {};
      const report = await withHub(flags, (at) => at.retryCampaign(checked(name), request));
      const { retried, delayed, missing } = report;
      const later = delayed === undefined ? "" : `Held back, and due 24 hours after their failure: ${delayed}\n`;
      print(io, flags.output, report, () => `Messages of "${oneLine(name)}" that wait again: ${retried}\n${later}`);
      warnOfMissing(io, report);
      const message = "The retry has left out people who cannot be read. Repeat it after the repair";
      if (missing !== undefined) throw new ConcordError("CONCORD_STORAGE_DAMAGED", message);
    });
}

function checked(name: string): string {
  if (/^\.{0,2}$/.test(name))
    throw usageError(`"${name}" is not the name of a campaign. Run "concord hub campaign list"`);
  return name;
}

function all<Item>(flags: ClientFlags, read: (hub: Hub, cursor?: string) => Promise<Page<Item>>): Promise<Page<Item>> {
  return withHub(flags, async (hub) => {
    const items: Item[] = [];
    const missing: MissingPerson[] = [];
    for (let page = await read(hub); ; page = await read(hub, page.cursor)) {
      items.push(...page.items);
      missing.push(...(page.missing ?? []));
      if (page.cursor === undefined) return { items, ...missingField(missing) };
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
  const pauses = campaigns.flatMap(({ name, pausedBecause }) =>
    pausedBecause === undefined ? [] : `${oneLine(`"${name}" has paused itself: ${pausedBecause}`)}\n`,
  );
  const columns = ["name", "state", "accounts", "created", "accepted", "sent", "failed", "reasons"];
  return formatTable(columns, rows) + pauses.join("");
}

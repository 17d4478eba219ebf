import { hash } from "node:crypto";
import { ConcordError, invalidArgument, usageError } from "../../../common/errors.ts";
import { print } from "../../../node/cli/output.ts";
import type { StreamingIo } from "../../../node/cli/program.ts";
import { Hub } from "../../client/hub.ts";
import { BUILT_IN } from "../../connectors/index.ts";
import { SendRequest } from "../../delivery/schema.ts";
import { checkedRemote } from "../../history/client/remote-checks.ts";
import { checkedFields } from "../../history/model/input.ts";
import { type ClientFlags, connectOptions } from "../client.ts";
import { oneLine } from "../format.ts";
import { completedTemplate } from "../templates.ts";
import { type Progress, submit } from "./batches.ts";
import { type Pattern, readList, type Remark } from "./recipients.ts";
import { readText } from "./table.ts";

export interface ListFlags extends ClientFlags {
  readonly column?: string;
  readonly country?: string;
  readonly encoding?: string;
  readonly type?: string;
  readonly dryRun?: boolean;
  readonly skipInvalid?: boolean;
}

const BAR_WIDTH = 20;

/** Sends a message to each recipient of a CSV file. Resolves with the exit status. */
export async function sendList(path: string, given: Pattern, flags: ListFlags, io: StreamingIo): Promise<number> {
  const warn = (text: string): void => io.stderr(`${oneLine(text)}\n`);
  const name = (remarks: readonly Remark[]): void =>
    remarks.forEach(({ line, cause }) => warn(`Line ${line}: ${cause}`));
  checkedFields("message", SendRequest, { ...given, to: "anyone" });
  const text = await readText(path, flags.encoding, warn);
  const remote = checkedRemote(connectOptions(flags));
  const hub = new Hub(remote);
  try {
    const type = await typeOf(hub, given.account, flags);
    // Accounts share the names of campaigns, and often those of templates.
    const campaign =
      given.campaign ?? `${given.account}-${given.template?.name ?? `text-${digestOf(given.text ?? "").slice(0, 8)}`}`;
    const template = given.template && { template: await completedTemplate(hub, given, given.template, warn) };
    // All recipients get the same id, so a history accepts one message of a campaign, and the id reveals nothing.
    const pattern = { ...given, ...template, campaign, id: `list_${digestOf(campaign)}` };
    const list = readList(text, pattern, { ...flags, connector: BUILT_IN.find((each) => each.name === type) });
    const { recipients, invalid, duplicates } = list;
    name([...invalid, ...duplicates].sort((a, b) => a.line - b.line));
    const isStopped = recipients.length === 0 || (invalid.length > 0 && flags.skipInvalid !== true);
    const earlier = await hub.getCampaign(campaign).catch((error: unknown) => {
      if (!ConcordError.is(error) || error.code !== "CONCORD_NOT_FOUND") throw error;
      return undefined;
    });
    if (earlier !== undefined)
      warn(
        `The campaign "${campaign}" began on ${earlier.created.slice(0, 10)} and is ${earlier.state}. ` +
          "People who are in it get NO new message. To write to them again, pass --campaign with a new name",
      );
    const progress: Progress = { accepted: 0, known: 0, rejected: [] };
    if (flags.dryRun !== true && !isStopped)
      await submit(remote.connection, list, progress, () => io.progress(barOf(progress, recipients.length)), warn)
        .finally(() => {
          io.progress("");
          name(progress.rejected);
        })
        .catch((error: unknown) => {
          if (doneOf(progress) > 0)
            warn(
              `Stopped after ${doneOf(progress)} of ${recipients.length} recipients. Repeat the command to continue`,
            );
          throw error;
        });

    const { accepted, known, rejected } = progress;
    const messages = flags.dryRun === true ? recipients.slice(0, flags.output === "json" ? undefined : 3) : undefined;
    const report = {
      campaign,
      recipients: recipients.length,
      accepted,
      known,
      invalid: [...invalid, ...rejected],
      duplicates,
      messages: messages?.map((recipient) => {
        const request = list.requestOf(recipient);
        return { line: recipient.line, to: request.to, text: request.text, values: request.template?.values };
      }),
    };
    const fix =
      recipients.length === 0 ? "The list has no valid row" : "Correct the invalid rows, or pass --skip-invalid";
    const lines = [
      ...(report.messages ?? [])
        .slice(0, 3)
        .map(({ line, to, ...rest }) => `Line ${line} to ${to}: ${JSON.stringify(rest.values ?? rest.text ?? "")}`),
      `Recipients: ${recipients.length}, invalid rows: ${report.invalid.length}, duplicates: ${duplicates.length}`,
      isStopped || messages !== undefined
        ? `Nothing was sent. ${isStopped ? fix : `Without --dry-run, this is the campaign "${campaign}"`}`
        : `Campaign "${campaign}": ${accepted} accepted, ${known} already in it`,
      ...(given.campaign === undefined && accepted > 0
        ? [`If you correct the message, pass --campaign ${campaign}, or these people get a second one`]
        : []),
    ];
    print(io, flags.output, report, () => lines.map((line) => `${oneLine(line)}\n`).join(""));
    return isStopped || rejected.length > 0 ? 1 : 0;
  } finally {
    await hub.close();
  }
}

const digestOf = (text: string): string => hash("sha256", text.normalize()).slice(0, 24);
const doneOf = ({ accepted, known, rejected }: Progress): number => accepted + known + rejected.length;

function barOf(progress: Progress, total: number): string {
  const bar = "#".repeat(Math.floor((BAR_WIDTH * doneOf(progress)) / total)).padEnd(BAR_WIDTH, "-");
  return `[${bar}] ${doneOf(progress)} of ${total}`;
}

/** The type decides whether recipients are phone numbers. Only an administrator can read it. */
async function typeOf(hub: Hub, account: string, { type: given }: ListFlags): Promise<string> {
  const { type } = await hub.getAccount(account).catch((error: unknown) => {
    if (!ConcordError.is(error) || error.code !== "CONCORD_PERMISSION_DENIED") throw error;
    if (given !== undefined) return { type: given };
    throw usageError(`This token cannot read the type of "${account}". Pass it, as in --type whatsapp`);
  });
  if (type !== (given ?? type)) throw invalidArgument(`The account "${account}" has the type ${type}. Remove --type`);
  return type;
}

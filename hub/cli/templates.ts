import type { Command } from "commander";
import { ignore } from "../../common/concurrency.ts";
import { ConcordError, invalidArgument, usageError } from "../../common/errors.ts";
import { encodedLink } from "../../common/text/link-values.ts";
import { suggestion } from "../../common/text/suggestion.ts";
import { print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { Hub } from "../client/hub.ts";
import type { SendRequest } from "../delivery/schema.ts";
import type { TemplateInfo } from "../history/model/schema.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { formatTable } from "./format.ts";

type Template = NonNullable<SendRequest["template"]>;

export interface TemplateFlags {
  readonly template?: string;
  readonly language?: string;
  readonly value?: readonly string[];
  readonly header?: string;
  readonly button?: readonly string[];
}

export function registerTemplates(account: Command, io: StreamingIo): void {
  clientCommand(account, "templates <name>", "list the templates that an account can send").action(
    async (name: string, flags: ClientFlags) => {
      const items = await withHub(flags, (hub) => templatesOf(hub, name));
      const columns = ["name", "language", "status", "category", "header", "buttons", "text"];
      const rows = items.map((item) => {
        const detail = item.headerFormat ?? (item.headerPlaceholder && `{{${item.headerPlaceholder}}}`);
        return { ...item, header: [item.header, detail].join(" ").trim(), buttons: buttonsOf(item) };
      });
      print(io, flags.output, { items }, () => formatTable(columns, rows));
    },
  );
}

const buttonsOf = ({ buttons = [] }: TemplateInfo): string =>
  buttons.map(({ type, text }) => `${type} "${text}"`).join(", ");

async function templatesOf(hub: Hub, account: string, cursor?: string): Promise<TemplateInfo[]> {
  const page = await hub.listTemplates(account, { cursor, limit: 1000 });
  return [...page.items, ...(page.cursor === undefined ? [] : await templatesOf(hub, account, page.cursor))];
}

export function templateOf({ template: name, language, value, header, button }: TemplateFlags): Template | undefined {
  if (name === undefined && (language ?? value ?? header ?? button) === undefined) return undefined;
  if (name === undefined || language === undefined)
    throw usageError('A template needs --template and --language. "concord hub account templates" lists them');
  const heading = header !== undefined && { header: { type: "text", values: valuesOf([header]) } as const };
  const buttons = button && { buttons: button.map((each) => ({ type: "url", value: each }) as const) };
  return { name, language, ...(value && { values: valuesOf(value) }), ...heading, ...buttons };
}

/** Reads values in order, by number as in `1=Ann`, or by name as in `first_name=Ann`. */
function valuesOf(given: readonly string[]): string[] | Record<string, string> {
  const pairs = given.map((each, at) => /^([a-z\d_]+)=(.*)/s.exec(each)?.slice(1) ?? [String(at + 1), each]);
  const values = Object.fromEntries(pairs) as Record<string, string>;
  const names = Object.keys(values);
  if (names.length === given.length && names.every((name, at) => name === String(at + 1))) return Object.values(values);
  if (names.length === given.length && !names.some((name) => /^\d+$/.test(name))) return values;
  throw usageError("Give each --value its own name, or number them from 1. Write a first value with = in it as 1=a=b");
}

/** Returns undefined if the account cannot list its templates. */
function listed(hub: Hub, account: string, warn: (text: string) => void): Promise<TemplateInfo[] | undefined> {
  return templatesOf(hub, account).catch((error: unknown) => {
    if (!ConcordError.is(error) || !["CONCORD_INVALID_ARGUMENT", "CONCORD_CONDITION_FAILED"].includes(error.code))
      throw error;
    warn(`Warning: the template is not checked. ${error.message}`);
    return undefined;
  });
}

/** Adds what the flags leave out: the name of the header's placeholder, and each button's type and place. */
function fitted(template: Template, { headerPlaceholder: key = "1", buttons: wanted = [] }: TemplateInfo): Template {
  const { header, buttons } = template;
  const [value] = Array.isArray(header?.values) && key !== "1" ? header.values : [];
  const placed = buttons?.map((button, at) => {
    const { text: _, ...place } = wanted[at] ?? {};
    return { ...button, ...place };
  });
  const named = value !== undefined && { header: { type: "text", values: { [key]: value } } as const };
  return { ...template, ...named, ...(placed && { buttons: placed }) };
}

/** Completes the template of a single message. The channel decides whether it is valid. */
export async function fittedTemplate(hub: Hub, account: string, template: Template): Promise<Template> {
  if ((template.header ?? template.buttons) === undefined) return template;
  // Most headers do not need the template's definition, so ignore a failure to list templates.
  const all = await (template.buttons ? listed(hub, account, ignore) : templatesOf(hub, account).catch(ignore));
  const found = all?.find(({ name, language }) => name === template.name && language === template.language);
  const completed = found === undefined ? template : fitted(template, found);
  const buttons = completed.buttons?.map((each) =>
    each.type === "url" ? { ...each, value: encodedLink(each.value) } : each,
  );
  return { ...completed, ...(buttons && { buttons }) };
}

const namesOf = (values: Template["values"] = []): string[] =>
  Array.isArray(values) ? values.map((_, at) => String(at + 1)) : Object.keys(values);

/**
 * Checks a list's template against the channel's, because a mistake would fail every message. Without values, each
 * placeholder is filled from the column of its name.
 */
export async function checkedTemplate(
  hub: Hub,
  { account, sendAt, files, transactional }: Omit<SendRequest, "to">,
  given: Template,
  warn: (text: string) => void,
): Promise<{ template: Template; found?: TemplateInfo }> {
  const all = await listed(hub, account, warn);
  if (all === undefined) return { template: given };
  const rejection = (cause: string): ConcordError => invalidArgument(`The template "${given.name}" ${cause}`);
  const versions = all.filter(({ name }) => name === given.name);
  const found = versions.find(({ language }) => language === given.language);
  const names = all.map(({ name }) => name);
  if (versions.length === 0) throw rejection(`does not exist${suggestion(given.name, names)}`);
  if (found === undefined) throw rejection(`needs --language ${versions.map(({ language }) => language).join(" or ")}`);
  const { status, category, placeholders, header, headerPlaceholder, buttons = [] } = found;
  const template = fitted(given, found);
  const mayBeApproved = status === "pending" && Date.parse(sendAt ?? "") > Date.now();
  if (status !== "approved" && !mayBeApproved) throw rejection(`is ${status}. Use one that the channel has approved`);
  if (transactional === true && category === "marketing") throw rejection("is marketing. Remove --transactional");
  if (header === "location") throw rejection("has a location as its header. Send it through the API");
  if (header !== (files === undefined ? template.header?.type : "file"))
    throw rejection(`has ${header === undefined ? "no" : `a ${header}`} header to fill. Check --header and --file`);
  if (headerPlaceholder !== undefined && namesOf(template.header?.values).join() !== headerPlaceholder)
    throw rejection(`needs --header ${headerPlaceholder}=…`);
  if (buttons.length !== (template.buttons?.length ?? 0))
    throw rejection(buttons.length === 0 ? "needs no --button" : `needs one --button for each of: ${buttonsOf(found)}`);
  const values =
    template.values ?? (placeholders.length > 0 ? valuesOf(placeholders.map((name) => `${name}={{${name}}}`)) : []);
  if (namesOf(values).toSorted().join() !== placeholders.toSorted().join())
    throw rejection(`needs ${placeholders.map((name) => `--value ${name}=…`).join(" ") || "no --value"}`);
  return { template: { ...template, values }, found };
}

import type { Command } from "commander";
import { ConcordError, invalidArgument, usageError } from "../../common/errors.ts";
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
}

export function registerTemplates(account: Command, io: StreamingIo): void {
  clientCommand(account, "templates <name>", "list the templates that an account can send").action(
    async (name: string, flags: ClientFlags) => {
      const items = await withHub(flags, (hub) => templatesOf(hub, name));
      const columns = ["name", "language", "status", "category", "header", "text"];
      print(io, flags.output, { items }, () => formatTable(columns, items));
    },
  );
}

async function templatesOf(hub: Hub, account: string, cursor?: string): Promise<TemplateInfo[]> {
  const page = await hub.listTemplates(account, { cursor, limit: 1000 });
  return [...page.items, ...(page.cursor === undefined ? [] : await templatesOf(hub, account, page.cursor))];
}

export function templateOf({ template: name, language, value, header }: TemplateFlags): Template | undefined {
  if (name === undefined && (language ?? value ?? header) === undefined) return undefined;
  if (name === undefined || language === undefined)
    throw usageError('A template needs --template and --language. "concord hub account templates" lists them');
  const heading = header !== undefined && { header: { type: "text", values: valuesOf([header]) } as const };
  return { name, language, ...(value && { values: valuesOf(value) }), ...heading };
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

/**
 * Checks a list's template against the channel's, because a mistake would fail every message. Without values, each
 * placeholder is filled from the column of its name.
 */
export async function completedTemplate(
  hub: Hub,
  { account, sendAt, files }: Omit<SendRequest, "to">,
  template: Template,
  warn: (text: string) => void,
): Promise<Template> {
  const all = await templatesOf(hub, account).catch((error: unknown) => {
    if (!ConcordError.is(error) || !["CONCORD_INVALID_ARGUMENT", "CONCORD_CONDITION_FAILED"].includes(error.code))
      throw error;
    warn(`Warning: the template is not checked. ${error.message}`);
  });
  if (all === undefined) return template;
  const rejection = (cause: string): ConcordError => invalidArgument(`The template "${template.name}" ${cause}`);
  const versions = all.filter(({ name }) => name === template.name);
  const found = versions.find(({ language }) => language === template.language);
  if (versions.length === 0)
    throw rejection(
      `does not exist${suggestion(
        template.name,
        all.map(({ name }) => name),
      )}`,
    );
  if (found === undefined) throw rejection(`needs --language ${versions.map(({ language }) => language).join(" or ")}`);
  const { status, placeholders, header } = found;
  if (status !== "approved" && (status !== "pending" || sendAt === undefined))
    throw rejection(`is ${status}. Use one that the channel has approved`);
  if (header !== (files === undefined ? template.header?.type : "file"))
    throw rejection(`has ${header === undefined ? "no" : `a ${header}`} header to fill. Check --header and --file`);
  const values =
    template.values ?? (placeholders.length > 0 ? valuesOf(placeholders.map((name) => `${name}={{${name}}}`)) : []);
  const names = Array.isArray(values) ? values.map((_, at) => String(at + 1)) : Object.keys(values);
  if (names.toSorted().join() !== placeholders.toSorted().join())
    throw rejection(`needs ${placeholders.map((name) => `--value ${name}=…`).join(" ") || "no --value"}`);
  return { ...template, values };
}

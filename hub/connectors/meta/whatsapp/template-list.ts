import { invalidArgument } from "../../../../common/errors.ts";
import type { TemplateInfo } from "../../../history/model/schema.ts";
import type { Exchange } from "../../connector.ts";
import { isInvalidToken, problemOf, WHATSAPP_ERRORS } from "../errors.ts";
import { listAt, textAt } from "../fields.ts";
import { graph, type GraphSettings } from "../graph.ts";

const QUERY = "fields=name,language,status,category,components&limit=200";

/** Reads all templates of a business account. The hub's timeout ends a list that never does. */
export function* listTemplates(settings: GraphSettings & { businessAccountId?: string }): Exchange<TemplateInfo[]> {
  const { businessAccountId: id } = settings;
  if (id === undefined)
    throw invalidArgument("Templates belong to a business account. Save the account with its businessAccountId");
  const templates: TemplateInfo[] = [];
  for (let page = ""; ;) {
    const response = yield graph(settings, `${id}/message_templates?${QUERY}${page}`);
    const problem = problemOf(response, WHATSAPP_ERRORS);
    if (problem?.result === "retry" && isInvalidToken(problem.code)) throw invalidArgument(problem.detail);
    if (problem !== undefined) {
      const cause = `Meta returned error ${problem.code ?? ""}: ${textAt(response.json, "error", "message") ?? "none"}`;
      if (problem.result === "retry" && problem.cause !== "attention") throw new Error(`${cause}. Try again later`);
      throw invalidArgument(`${cause}. Check businessAccountId, and that the token has whatsapp_business_management`);
    }
    templates.push(...listAt(response.json, "data").flatMap(templateOf));
    // The last page has a cursor too. The link in `next` is not followed, because it can lead away from `apiUrl`.
    const after = textAt(response.json, "paging", "next") && textAt(response.json, "paging", "cursors", "after");
    if (!after) return templates;
    page = `&after=${encodeURIComponent(after)}`;
  }
}

/** Returns the names of placeholders in the order of their values. */
function placeholdersIn(text = ""): string[] {
  const names = [...new Set(Array.from(text.matchAll(/\{\{\s*(\w+)\s*\}\}/g), ([, name = ""]) => name))];
  return names.sort((a, b) => Number(a) - Number(b) || 0);
}

function templateOf(given: unknown): TemplateInfo[] {
  const [name, language, category] = ["name", "language", "category"].map((field) => textAt(given, field));
  if (!name || !language) return [];
  const component = (type: string, field: string): string | undefined =>
    textAt(
      listAt(given, "components").find((each) => textAt(each, "type")?.toLowerCase() === type),
      field,
    );
  const text = component("body", "text");
  const format = component("header", "format")?.toLowerCase() ?? "text";
  const header = format === "text" || format === "location" ? format : "file";
  const isFixed = header === "text" && placeholdersIn(component("header", "text")).length === 0;
  const status = textAt(given, "status")?.toLowerCase() ?? "unknown";
  const optional = { ...(category && { category: category.toLowerCase() }), ...(text && { text }) };
  return [{ name, language, status, ...optional, placeholders: placeholdersIn(text), ...(!isFixed && { header }) }];
}

import type { Outgoing } from "../../connector.ts";
import { type Fields, fieldsOf, idOf, listOf, merged } from "../../content.ts";
import { textAt, valueAt } from "../fields.ts";
import type { Part } from "./parts.ts";

/** These fields say who sends and who may receive, so every part needs them. */
const IN_EVERY_PART = ["messaging_product", "messaging_account_id", "recipient_type", "recipient_identity_key_hash"];

/** Returns the part that a field of `native` is about. */
function partFor(field: string, { native, original }: Outgoing, parts: readonly Part[]): number {
  if (field === "context" && original?.channelId !== undefined) return 0;
  // With its own `type`, `native` replaces the content of the last part.
  const own = field === valueAt(native, "type") ? -1 : parts.findLastIndex(({ type }) => type === field);
  return own < 0 ? parts.length - 1 : own;
}

/** Keeps each component that the hub has built, unless `native` has one for the same place. */
function withComponents(request: Fields, result: Fields): Fields {
  const given = valueAt(result, "template", "components");
  if (!Array.isArray(given)) return result;
  const kindOf = (component: unknown) =>
    `${textAt(component, "type")?.toLowerCase() ?? ""} ${idOf(valueAt(component, "index")) ?? "0"}`;
  const built = listOf(valueAt(request, "template", "components"));
  const kept = built.filter((component) => !given.some((other) => kindOf(other) === kindOf(component)));
  return merged(result, { template: { components: [...kept, ...listOf(given)] } });
}

/** Keeps the rows of a list whose only section in `native` has none, as when it only adds a title. */
function withRows(request: Fields, result: Fields): Fields {
  const sectionsOf = (fields: Fields) => listOf(valueAt(fields, "interactive", "action", "sections"));
  const [[built], [given, another]] = [sectionsOf(request), sectionsOf(result)];
  if (built === undefined || given === undefined || another !== undefined) return result;
  if (valueAt(result, "interactive", "type") !== "list") return result;
  return merged(result, { interactive: { action: { sections: [merged(fieldsOf(built), given)] } } });
}

/** Merges those fields of a message's `native` into a request that are about its part. */
export function withNative(request: Fields, message: Outgoing, parts: readonly Part[]): Fields {
  if (message.native === undefined) return request;
  const fields = Object.entries(fieldsOf(message.native)).filter(
    ([field]) => IN_EVERY_PART.includes(field) || partFor(field, message, parts) === message.part,
  );
  return withRows(request, withComponents(request, merged(request, Object.fromEntries(fields))));
}

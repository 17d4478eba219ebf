import { type TSchema, Type } from "typebox";
import { BUILT_IN } from "../../connectors/index.ts";
import { AccountRequest } from "../../delivery/schema.ts";

type Setting = TSchema & { readOnly?: boolean; description?: string; default?: unknown };

const declared = BUILT_IN.flatMap(({ name: type, settings }) =>
  Object.entries((settings as { properties?: Record<string, Setting> }).properties ?? {}).map(([name, schema]) => ({
    type,
    name,
    schema,
  })),
).filter(({ name, schema }) => schema.readOnly !== true && !(name in AccountRequest.properties));

/** A generated client sends every default, which the other connectors would reject. Their limits differ too. */
const KEYWORDS = ["type", "items", "writeOnly", "additionalProperties", "patternProperties"];

const fields = [...Map.groupBy(declared, ({ name }) => name)].map(([name, all]) => {
  const description = [...Map.groupBy(all, ({ schema }) => schema.description ?? "")]
    .map(([text, same]) => `${same.map(({ type }) => `\`${type}\``).join(", ")}: ${text}`)
    .join(" ");
  const shared = Object.entries(all[0]?.schema ?? {}).filter(([keyword]) => KEYWORDS.includes(keyword));
  return [name, Type.Optional(Type.Unsafe({ ...Object.fromEntries(shared), description }))] as const;
});

/** Describes an account with the settings of all built-in connectors. Each connector checks its own. */
export const AccountSettings = Type.Object(
  { ...AccountRequest.properties, ...Object.fromEntries(fields) },
  { additionalProperties: true },
);

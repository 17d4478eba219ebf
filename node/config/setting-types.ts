// Builds the schema of each kind of setting, with the description, default and placeholder that `--help` shows.
import { Type } from "typebox";

export const urls = (description: string, fallback: readonly string[]) =>
  Type.Array(Type.String({ format: "client-url" }), {
    description,
    default: [...fallback],
    maxItems: 8,
    placeholder: "url,...",
  });

export const file = (description: string) => Type.String({ description, default: "", placeholder: "path" });

export const choice = <const T extends readonly [string, ...string[]]>(
  description: string,
  values: T,
  fallback: T[number],
) =>
  Type.Unsafe<T[number]>({
    type: "string",
    enum: [...values],
    description,
    default: fallback,
    placeholder: values.join("|"),
  });

export const integerSetting = (
  description: string,
  options: { minimum: number; maximum: number; default: number; placeholder: string },
) => Type.Integer({ description, ...options });

export const yesNo = (description: string, fallback = false) =>
  Type.Boolean({ description, default: fallback, placeholder: "true|false" });

export const text = (description: string, fallback: string, placeholder: string, pattern?: string) =>
  Type.String({
    description,
    default: fallback,
    placeholder,
    maxLength: 4096,
    ...(pattern === undefined ? {} : { pattern }),
  });

export const names = (description: string, maxItems: number, placeholder: string) =>
  Type.Array(Type.String({ format: "name" }), { description, default: [], maxItems, placeholder });

export const tlsVersion = (description: string, fallback: string) =>
  text(description, fallback, "TLS1.2|TLS1.3", "^(TLS1\\.[23])?$");

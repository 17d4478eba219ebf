import { runInNewContext } from "node:vm";
import { Ajv } from "ajv";

// Imitates how the Kubernetes API server admits a custom resource: defaults, schema validation and CEL rules.

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly items?: Schema;
  readonly "x-kubernetes-validations"?: readonly { readonly rule: string; readonly message?: string }[];
}

const ajv = new Ajv({ strict: false, validateFormats: false, useDefaults: true, allErrors: true });

/** Fills in the defaults, and returns the errors of creating the object or of updating it without changes. */
export function admit(object: unknown, schema: object): readonly string[] {
  const errors = ajv.validate(schema, object) ? [] : (ajv.errors ?? []);
  return [
    ...errors.map(({ instancePath, message }) => `${instancePath} ${message}`),
    ...brokenRules(object, schema, ""),
  ];
}

function brokenRules(value: unknown, schema: Schema, path: string): readonly string[] {
  if (value === undefined) return [];
  const own = (schema["x-kubernetes-validations"] ?? []).filter(({ rule }) => !holds(rule, value));
  const { additionalProperties: rest, items, properties = {} } = schema;
  const parts = typeof value === "object" && value !== null ? Object.entries(value) : [];
  return [
    ...own.map(({ rule, message }) => `${path} ${message ?? rule}`),
    ...parts.flatMap(([name, part]) => {
      const inner = Array.isArray(value) ? items : (properties[name] ?? (typeof rest === "object" ? rest : undefined));
      return inner === undefined ? [] : brokenRules(part, inner, `${path}/${name}`);
    }),
  ];
}

/** Evaluates a CEL rule by translating the forms in use to JavaScript. `oldSelf` is the same as `self`. */
function holds(rule: string, self: unknown): boolean {
  const script = rule
    .replace(/\br"([^"]*)"/g, (_, text: string) => JSON.stringify(text))
    .replace(
      /([\w.?]+)\.orValue\((\w+)\)/g,
      (_, path: string, or: string) => `(${path.replaceAll(".?", "?.")} ?? ${or})`,
    )
    .replace(/([\w.]+) in (\[[^\]]*\])/g, "$2.includes($1)")
    .replace(/\.filter\((\w+), /g, ".filter(($1) => ");
  const functions = `
    String.prototype.matches = function (form) { return new RegExp(form, "u").test(this); };
    Array.prototype.size = function () { return this.length; };
    const has = (field) => field !== undefined;
    const size = (value) => value.length;
    const string = String;
    const UNITS = { "": 1, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40 };
    const bytes = (text) => parseFloat(text) * UNITS[text.replace(/^[0-9.]+/, "")];
    const isQuantity = (text) => !Number.isNaN(bytes(text));
    const quantity = (text) => ({ text, compareTo: (other) => bytes(text) - bytes(other.text) });`;
  return runInNewContext(`${functions}\n${script}`, { self, oldSelf: self }) === true;
}

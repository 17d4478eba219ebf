import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import protobuf, { type ReflectionObject } from "protobufjs";

// Extracts public names as sorted lists. Every name in a release's list must still be in the current one.

interface Schema {
  readonly $ref?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
}

/** Lists the fields of a schema, and the values of its enums. */
function fieldsOf(
  schema: Schema,
  at: string,
  resolve: (ref: string) => Schema,
  within: readonly string[] = [],
): string[] {
  const { $ref, additionalProperties } = schema;
  if ($ref !== undefined) return within.includes($ref) ? [] : fieldsOf(resolve($ref), at, resolve, [...within, $ref]);
  const values = schema.const === undefined ? (schema.enum ?? []) : [schema.const];
  const parts: readonly (readonly [string, Schema])[] = [
    ...Object.entries(schema.properties ?? {}).map(([name, field]) => [`${at}.${name}`, field] as const),
    ...(schema.items === undefined ? [] : [[`${at}[]`, schema.items] as const]),
    ...(typeof additionalProperties === "object" ? [[`${at}{}`, additionalProperties] as const] : []),
    ...(schema.anyOf ?? []).map((each) => [at, each] as const),
  ];
  return [
    ...values.map((value) => `${at} = ${String(value)}`),
    ...parts.flatMap(([path, part]) => [...(path === at ? [] : [path]), ...fieldsOf(part, path, resolve, within)]),
  ];
}

const sorted = (names: readonly string[]): readonly string[] => [...new Set(names)].sort();

interface Content {
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
  readonly headers?: Readonly<Record<string, unknown>>;
}

type Parameters = readonly { readonly in: string; readonly name: string }[];

interface Endpoint {
  readonly parameters?: Parameters;
  readonly requestBody?: Content;
  readonly responses: Readonly<Record<string, Content>>;
}

interface Path {
  readonly parameters?: Parameters;
}

/** Lists the routes in `/api/openapi.json`, with their parameters and body fields. */
export function httpNames(document: object): readonly string[] {
  const resolve = <T>(given: T & { readonly $ref?: string }): T => {
    const path = given.$ref?.slice(2).split("/");
    const target = path?.reduce((part: unknown, name) => (part as Readonly<Record<string, unknown>>)[name], document);
    return (target as T | undefined) ?? given;
  };
  const contents = (at: string, { content = {}, headers = {} }: Content): string[] => [
    ...Object.keys(headers).map((name) => `${at} header ${name}`),
    ...Object.entries(content).flatMap(([type, { schema }]) => [
      `${at} ${type}`,
      ...fieldsOf(schema, at, ($ref) => resolve({ $ref })),
    ]),
  ];
  const { paths } = document as { readonly paths: Readonly<Record<string, Path>> };
  const endpoints = Object.entries(paths).flatMap(([path, { parameters: shared = [], ...methods }]) =>
    Object.entries(methods as Readonly<Record<string, Endpoint>>).map(([method, endpoint]) => ({
      ...endpoint,
      at: `${method.toUpperCase()} ${path}`,
      parameters: [...shared, ...(endpoint.parameters ?? [])],
    })),
  );
  return sorted(
    endpoints.flatMap(({ at, parameters, requestBody = {}, responses }) => [
      at,
      ...parameters.map(resolve).map((each) => `${at} ${each.in} ${each.name}`),
      ...contents(`${at} takes`, resolve(requestBody)),
      ...Object.entries(responses)
        .filter(([status]) => status.startsWith("2"))
        .flatMap(([status, response]) => contents(`${at} ${status}`, resolve(response))),
    ]),
  );
}

/** Lists the fields of custom resource definitions. */
export const resourceNames = (definitions: readonly ResourceDefinition[]): readonly string[] =>
  sorted(
    definitions.flatMap(({ spec: { names, versions } }) =>
      versions.flatMap(({ name, schema }) => fieldsOf(schema.openAPIV3Schema, `${names.kind}/${name}`, () => ({}))),
    ),
  );

export interface ResourceDefinition {
  readonly spec: {
    readonly names: { readonly kind: string };
    readonly versions: readonly { readonly name: string; readonly schema: { readonly openAPIV3Schema: Schema } }[];
  };
}

/** Lists the values of the Helm charts in a checkout. */
export function chartNames(checkout: string): readonly string[] {
  const charts = readdirSync(join(checkout, "charts")).filter((name) => /^concord-\w+$/.test(name));
  const schemaOf = (chart: string): Schema =>
    JSON.parse(readFileSync(join(checkout, "charts", chart, "values.schema.json"), "utf8")) as Schema;
  return sorted(charts.flatMap((chart) => fieldsOf(schemaOf(chart), chart, () => ({}))));
}

/** Lists the methods and fields of a proto file, each with its types and number. */
export function protoNames(text: string): readonly string[] {
  const namesIn = (part: ReflectionObject): string[] => {
    if (part instanceof protobuf.Field || part instanceof protobuf.Method) {
      const { comment: _, ...definition } = part.toJSON() as { comment?: string };
      return [`${part.fullName} ${JSON.stringify(definition)}`];
    }
    return [
      ...(part instanceof protobuf.Namespace ? part.nestedArray : []),
      ...(part instanceof protobuf.Type ? part.fieldsArray : []),
      ...(part instanceof protobuf.Service ? part.methodsArray : []),
    ].flatMap(namesIn);
  };
  return sorted(namesIn(protobuf.parse(text, { keepCase: true }).root));
}

/** Lists the commands and flags in the output of `concord completion bash`. */
export const commandNames = (completion: string): readonly string[] =>
  sorted(
    [...completion.matchAll(/^ +"(.*)"\) words="(.*)" ;;$/gm)].flatMap(([, command = "", words = ""]) =>
      words.split(" ").map((word) => `concord ${command} ${word}`.replace("  ", " ")),
    ),
  );

/** Lists the flags in a command's help. */
export const flagNames = (help: string): readonly string[] => sorted(help.match(/(?<=^ +(?:-\w, )?)--[a-z-]+/gm) ?? []);

/** Lists the flags in a command's help that have a default, each with that default. */
export const flagDefaults = (help: string): readonly string[] =>
  sorted(
    help.split(/^ {2}(?=-)/m).flatMap((entry) => {
      const [, flag, value] = /^(--[a-z-]+)\s.*\bdefault:\s+([^)]+)\)/s.exec(entry) ?? [];
      return flag === undefined ? [] : [`${flag} ${value}`];
    }),
  );

/** Lists the metrics and their types in `/metrics`. */
export const metricNames = (lines: readonly string[]): readonly string[] =>
  sorted(lines.flatMap((line) => /^# TYPE (.*)$/.exec(line)?.[1] ?? []));

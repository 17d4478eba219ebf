import protobuf, { type Field, type Type } from "protobufjs";
import { expect, test } from "vitest";
import { BUILT_IN } from "../../connectors/index.ts";
import { JSON_TYPE, type Route } from "../route.ts";
import { ROUTES } from "../routes.ts";
import { routeOf } from "./exchange.ts";
import { ROOT } from "./reflection.ts";

// Compares hub.proto with the route table. A failure names the method or field to add to the file.

interface Schema {
  readonly type?: string;
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly string[];
  readonly not?: object;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[] | undefined;
  readonly additionalProperties?: boolean;
  readonly items?: Schema;
  readonly writeOnly?: boolean;
  readonly readOnly?: boolean;
}

const METHODS = ROOT.lookupService("concord.hub.v1.Hub").methodsArray;
const STRING = { type: "string" };
/** The fields that REST has in another form. */
const ONLY_IN_GRPC = [
  ...[
    "Account.settings",
    "PutAccountRequest.settings",
    "UpdateRequest.remove",
    "UpdatePersonRequest.remove",
    "UpdateConversationRequest.remove",
    "QueryResult.arrow",
  ],
  ...["UploadRequest.bytes", "UploadRequest.data", "FileChunk.data"],
];
/** The optional lists of strings in requests for which it is harmless that an empty list gets the default. */
const EMPTY_IS_ABSENT = [
  // The default is none.
  ...["AppendRequest.copyTo", "NewMessage.copyTo", "ShownParts.tools", "ContextRequest.tools"],
  // The items are constants of a program, and nobody wants none.
  ...["CreateTokenRequest.verbs", "TenantIssuer.verbs", "FollowRequest.types", "PutEndpointRequest.types"],
  // `settings` can have the empty list.
  ...["PutAccountRequest.optOutWords", "PutAccountRequest.optInWords"],
];

const routesOf = (method: string) => [...new Set([routeOf(method), routeOf(method, {})])];
const variantsOf = (schema: Schema): readonly Schema[] => schema.anyOf?.flatMap(variantsOf) ?? [schema];

function requestOf({ path, query, body }: Route): Schema[] {
  const names = [...path.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => name);
  const inPath = { properties: Object.fromEntries(names.map((name) => [name, STRING])), required: names };
  return [inPath, query ?? {}, typeof body === "object" ? body : {}];
}

function responseOf({ id, response = {} }: Route): Schema[] {
  const schema = id === "download" ? routeOf("Upload").response?.[JSON_TYPE] : undefined;
  return [schema ?? response[JSON_TYPE] ?? response["text/event-stream"] ?? {}];
}

/** Returns the types that a field may have for these alternatives, without null. */
function typesFor(variants: readonly Schema[]): string[] {
  const kinds = new Set(variants.map(({ type, enum: values }) => (values ? "string" : (type ?? "any"))));
  if (kinds.has("any") || (kinds.has("array") && kinds.has("object"))) return ["google.protobuf.Value"];
  if (kinds.has("string")) return ["string"];
  if (kinds.has("array"))
    return typesFor(variants.flatMap(({ items = {} }) => variantsOf(items))).map((type) => `repeated ${type}`);
  if (kinds.has("integer")) return ["uint32", "uint64"];
  if (!kinds.has("object")) return [kinds.has("number") ? "double" : "bool"];
  const [values] = Object.values(variants[0]?.patternProperties ?? {});
  return [values === undefined ? "message" : values.type === "string" ? "map string" : "google.protobuf.Struct"];
}

function typeOf({ repeated, map, resolvedType, type }: Field): string {
  const isOwn = resolvedType?.fullName.startsWith(".concord.") === true;
  return `${repeated ? "repeated " : map ? "map " : ""}${isOwn ? "message" : type}`;
}

function compare(type: Type, schemas: readonly Schema[], isRequest: boolean, found: Set<string>): string[] {
  const isAccount = schemas.some(({ additionalProperties }) => additionalProperties === true);
  const settings: Schema[] = BUILT_IN.map(({ settings }) => ({ ...settings, required: [] }));
  return [...schemas.flatMap(variantsOf), ...(isAccount ? settings : [])].flatMap(({ properties = {}, required }) =>
    Object.entries(properties).flatMap(([name, schema]) => {
      if (schema.not !== undefined || (isRequest ? schema.readOnly : schema.writeOnly) === true) return [];
      const [field, place] = [type.fields[name], `${type.name}.${name}`];
      if (field === undefined) return [`${place} is missing`];
      found.add(place);
      const variants = variantsOf(schema).filter((variant) => variant.type !== "null");
      const [actual, expected] = [typeOf(field), typesFor(variants)];
      // A repeated field cannot distinguish an empty list from an absent one, which may mean all.
      if (
        isRequest &&
        expected[0] === "repeated string" &&
        required?.includes(name) !== true &&
        !EMPTY_IS_ABSENT.includes(place)
      )
        return actual === "google.protobuf.ListValue" ? [] : [`${place} must be a google.protobuf.ListValue`];
      if (!expected.includes(actual)) return [`${place} is ${actual}, expected ${expected.join(" or ")}`];
      if (field.map && !isRequest) return [`${place} is a map, which the codec cannot write`];
      if (actual.endsWith("message")) {
        const nested = variants.map((variant) => variant.items ?? variant);
        return compare(field.resolvedType as Type, nested, isRequest, found);
      }
      // Version 0.2.0 required these, and presence would change their types in generated code. Neither can be empty.
      if (["Choice.id", "PutEndpointRequest.url"].includes(place)) return [];
      // Without presence, a caller could not distinguish 0, false or an empty string from an absent field.
      const isPlain = !field.repeated && !field.map && field.resolvedType === null && field.partOf === null;
      return isPlain && (actual !== "string" || required?.includes(name) !== true) ? [`${place} must be optional`] : [];
    }),
  );
}

test("each protected route has one method, which streams if the route does", () => {
  const ids = METHODS.flatMap(({ name }) => routesOf(name).map((route: Route | undefined) => route?.id ?? name));
  const routes = ROUTES.filter(({ permission }) => permission !== "public");
  expect(ids.sort()).toEqual(routes.map(({ id }) => id).sort());
  for (const { name, requestStream = false, responseStream = false } of METHODS) {
    const { body, response } = routeOf(name);
    const expected = [body === "bytes", response !== undefined && !(JSON_TYPE in response)];
    expect([requestStream, responseStream], name).toEqual(expected);
  }
});

test("the messages have the fields of the routes' schemas, and no others", () => {
  const found = new Set(ONLY_IN_GRPC);
  const problems = METHODS.flatMap(({ name, resolvedRequestType, resolvedResponseType }) =>
    routesOf(name).flatMap((route) => [
      ...compare(resolvedRequestType as Type, requestOf(route), true, found),
      ...compare(resolvedResponseType as Type, responseOf(route), false, found),
    ]),
  );
  const types = ROOT.define("concord.hub.v1").nestedArray.filter((each) => each instanceof protobuf.Type);
  const fields = types.flatMap(({ name, fieldsArray }) => fieldsArray.map((field) => `${name}.${field.name}`));
  const unused = fields.filter((place) => !found.has(place)).map((place) => `${place} is in no schema`);
  expect([...new Set(problems), ...unused]).toEqual([]);
});

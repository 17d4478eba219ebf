import { Validator } from "@seriousme/openapi-schema-validator";
import { describe, expect, test } from "vitest";
import { openApiDocument as hubDocument } from "../../hub/api/openapi.ts";
import { ROUTES } from "../../hub/api/routes.ts";
import { ERROR_TABLE } from "../../common/errors.ts";
import { openApiDocument } from "../../node/api/http/openapi.ts";
import { ENDPOINT_GROUPS } from "../../node/api/http/endpoints.ts";
import { Router } from "../../node/api/http/router.ts";

const endpoints = ENDPOINT_GROUPS.flatMap((group) => group.endpoints);
const document = openApiDocument(ENDPOINT_GROUPS, "1.2.3") as {
  readonly openapi: string;
  readonly info: { readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, { readonly responses?: object }>>>>;
};

test("the document is OpenAPI 3.1", async () => {
  const validator = new Validator();
  expect(await validator.validate(structuredClone(document))).toEqual({ valid: true });
  expect(validator.version).toBe("3.1");
  expect(document.info.version).toBe("1.2.3");
});

test("every reference resolves", () => {
  const lookUp = (reference: string): unknown =>
    reference
      .slice(2)
      .split("/")
      .reduce<unknown>((value, name) => (value as Record<string, unknown> | undefined)?.[name], document);
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"([^"]+)"/g)].map(([, to = ""]) => to);
  expect(references.length).toBeGreaterThan(100);
  expect(references.filter((to) => !to.startsWith("#/") || lookUp(to) === undefined)).toEqual([]);
});

test("every endpoint appears once, with its own id and path", () => {
  const ids = endpoints.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  const described = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.keys(methods)
      .filter((method) => method !== "parameters")
      .map((method) => `${method.toUpperCase()} ${path}`),
  );
  expect(described.sort()).toEqual(endpoints.map(({ method, path }) => `${method} ${path}`).sort());
});

test("a path resolves to its own endpoints, whichever routes precede them", () => {
  const router = new Router(ENDPOINT_GROUPS);
  for (const endpoint of endpoints) {
    const path = endpoint.path.replaceAll(/\{\w+\}/g, "0000000000000001");
    expect(router.find(path)?.routes.endpoints.get(endpoint.method)?.id, path).toBe(endpoint.id);
  }
  expect(router.find("/api/v1/kv/a/b%2Fc")?.segments).toEqual({ key: "a/b%2Fc" });
  expect(router.find("/api/v1/leases/1/2")).toBeUndefined();
  expect(router.find("/api/v1")).toBeUndefined();
});

test("errors are problems with codes from the error table, each under its status", () => {
  const { components } = document as unknown as {
    components: { responses: Record<string, { content: object; "x-error-codes": (keyof typeof ERROR_TABLE)[] }> };
  };
  const responses = Object.values(document.paths)
    .flatMap((methods) => Object.values(methods))
    .flatMap(({ responses = {} }) => Object.entries(responses as Record<string, { $ref?: string }>));
  const failures = responses.flatMap(([status, { $ref }]) => ($ref === undefined ? [] : { status, $ref }));
  expect(failures.length).toBeGreaterThan(100);
  for (const { status, $ref } of failures) {
    const { content, "x-error-codes": codes } = components.responses[$ref.split("/").at(-1)!]!;
    expect(Object.keys(content)).toEqual(["application/problem+json"]);
    expect(new Set(codes.map((code) => ERROR_TABLE[code].http))).toEqual(new Set([Number(status)]));
  }
});

test("every response header has a type, without which a client from oapi-codegen cannot parse the response", () => {
  const { headers } = (document as unknown as { components: { headers: Record<string, { schema: object }> } })
    .components;
  expect(Object.keys(headers)).toContain("Concord-Consistency");
  for (const [name, { schema }] of Object.entries(headers)) expect(schema, name).toHaveProperty("type");
});

describe.each([
  ["a member", document],
  ["the hub", hubDocument(ROUTES)],
])("client generators can use the document of %s", (_, whole) => {
  type Part = Readonly<Record<string, Readonly<Record<string, unknown>> | undefined>>;
  const partsOf = (value: unknown): Part[] =>
    typeof value === "object" && value !== null ? [value as Part, ...Object.values(value).flatMap(partsOf)] : [];
  const parts = partsOf(whole);
  const schemasOf = (mediaType: string) => parts.flatMap((part) => part[mediaType]?.["schema"] ?? []);

  test("no parameter is a constant, for which openapi-python-client drops the operation", () => {
    const parameters = parts.filter((part) => "in" in part && "schema" in part);
    expect(parameters.length).toBeGreaterThan(20);
    expect(parameters.filter(({ schema }) => "const" in schema!)).toEqual([]);
  });

  test("no schema has a default, which clients would require or always send", () => {
    expect(parts.filter((part) => "type" in part && "default" in part)).toEqual([]);
  });

  test("an integer that can exceed 32 bits is an int64, which Java and C# clients would not assume", () => {
    const integers = (parts as Record<string, unknown>[]).filter(({ type }) => [type].flat().includes("integer"));
    expect(integers.length).toBeGreaterThan(20);
    expect(integers.filter(({ format, maximum }) => format !== "int64" && !(Number(maximum) < 2 ** 31))).toEqual([]);
  });

  test("every error has the one type Problem", () => {
    const schemas = schemasOf("application/problem+json").map((schema) => JSON.stringify(schema));
    expect([...new Set(schemas)]).toEqual(['{"$ref":"#/components/schemas/Problem"}']);
  });

  test("no security scheme is mutualTLS, for which OpenAPI Generator logs an error at every operation", () => {
    expect(JSON.stringify(whole)).not.toContain('"mutualTLS"');
  });

  test("bytes are binary strings, which clients send and return unchanged", () => {
    const schemas = schemasOf("application/octet-stream");
    expect(schemas.length).toBeGreaterThan(1);
    for (const schema of schemas) expect(schema).toMatchObject({ type: "string", format: "binary" });
  });
});

test("the hub's schemas keep their names, which a second schema with the same content would take", () => {
  expect(hubDocument(ROUTES)).toHaveProperty("components.schemas.HandOverRequest");
});

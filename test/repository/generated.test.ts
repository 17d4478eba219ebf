import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { Ajv } from "ajv";
import { loadAll } from "js-yaml";
import { describe, expect, it } from "vitest";
import { buildCrds } from "../../operator/api/v1alpha1/crd.ts";
import { generatedFiles } from "../../tools/generate/files.ts";
import { valuesSchema } from "../../tools/generate/values.ts";

const root = new URL("../..", import.meta.url).pathname;
const CRD_BYTES_MAX = 100 * 1024;

describe("generated files", () => {
  const files = generatedFiles();

  it.each(files)("%s is up to date (`npm run generate`)", (path, text) => {
    expect(readFileSync(join(root, path), "utf8")).toBe(text);
  });

  it("of the manual have short lines", () => {
    const pages = files.filter(([path]) => path.startsWith("docs/"));
    const long = pages.flatMap(([path, text]) =>
      text.split("\n").flatMap((line) => (line.length > 120 ? [path, line] : [])),
    );
    expect(pages.length).toBeGreaterThan(0);
    expect(long).toEqual([]);
  });

  it("stay small enough for `kubectl apply`", () => {
    for (const file of readdirSync(join(root, "crds"))) {
      expect(readFileSync(join(root, "crds", file)).length).toBeLessThan(CRD_BYTES_MAX);
    }
  });
});

describe("examples", () => {
  const directory = join(root, "operator/examples");
  const ajv = new Ajv({ strict: false, formats: { "date-time": true } });
  const definitions = buildCrds() as unknown as readonly Definition[];
  const validators = new Map(
    definitions.map(({ spec }) => {
      const schema = spec.versions[0]?.schema.openAPIV3Schema.properties.spec ?? {};
      return [`${spec.group}/${spec.versions[0]?.name ?? ""} ${spec.names.kind}`, ajv.compile(closed(schema))];
    }),
  );
  const validateValues = ajv.compile(valuesSchema());
  const examples = readdirSync(directory).flatMap((file) =>
    (loadAll(readFileSync(join(directory, file), "utf8")) as Example[]).map(
      (example) => [`${file}: ${example.kind} ${example.metadata.name}`, example] as const,
    ),
  );

  it("show every kind", () => {
    const displayed = new Set(examples.map(([, { apiVersion, kind }]) => `${apiVersion} ${kind}`));
    expect([...validators.keys()].filter((kind) => !displayed.has(kind))).toEqual([]);
  });

  it.each(examples)("%s has only fields and values that exist", (_, { apiVersion, kind, spec }) => {
    const isOurs = apiVersion.startsWith("concord.io/");
    const validate = isOurs ? validators.get(`${apiVersion} ${kind}`) : validateValues;
    // For other projects' kinds, the test checks the values that they pass to the chart.
    const evaluated = isOurs ? spec : (spec?.values ?? spec?.source?.helm?.valuesObject ?? {});
    expect(validate?.(evaluated), JSON.stringify(validate?.errors)).toBe(true);
  });
});

interface Definition {
  readonly spec: {
    readonly group: string;
    readonly names: { readonly kind: string };
    readonly versions: readonly {
      readonly name: string;
      readonly schema: { readonly openAPIV3Schema: { readonly properties: { readonly spec: object } } };
    }[];
  };
}

interface Example {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: {
    readonly values?: object;
    readonly source?: { readonly helm?: { readonly valuesObject?: object } };
  };
}

/** Forbids unknown fields, since the API server would silently drop a misspelt one. */
function closed(schema: object): object {
  return JSON.parse(JSON.stringify(schema), (_, value: unknown) => {
    if (typeof value !== "object" || value === null || !("properties" in value) || !("type" in value)) return value;
    return { ...value, additionalProperties: false };
  }) as object;
}

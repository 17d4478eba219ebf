import { describe, expect, it } from "vitest";
import { buildCrds } from "./crd.ts";

/** Examples for each string format in the CRDs: values that users write, and values that would only fail later. */
interface Examples {
  readonly taken: readonly string[];
  readonly refused: readonly string[];
}

const DIGEST = `sha256:${"0a".repeat(32)}`;
const NAMES: Examples = {
  taken: ["demo", "2026-12-17", "my.secret", "a"],
  refused: ["", "Demo", "my_secret", "-a", "a-", "a b", "ns/name"],
};
const NAMESPACES: Examples = { taken: ["shop", "team-1", "1"], refused: ["", "Shop", "a.b", "-a", "a/b", "*"] };
const SCHEDULES: Examples = {
  taken: ["0 2 * * *", "*/15 * * * MON-FRI", "0  2 * * * ", "@daily", "@hourly", "0 2 L * ?"],
  refused: ["", "0 2 * *", "0 0 2 * * *", "@every 1h", "@dialy", "TZ=Europe/Berlin 0 2 * * *", "daily"],
};
const FOLDERS: Examples = {
  taken: ["prod", "prod/backups", "prod/backups/", "backups (prod)", "env=prod/day.1", "a..b", "./prod"],
  refused: ["/prod", "a//b", "../a", "a/./b", "a/..", "s3://bucket/a", "a?b", "a#b", "a%20b", "ä"],
};

/** Keyed by the path in a spec. A path has the same format in every kind. */
const FORMS: Readonly<Record<string, Examples>> = {
  "image.repository": {
    taken: [
      ...["concord", "ghcr.io/concord-kv/concord", "localhost:5000/concord", "[::1]:5000/kv/concord", "a/b__c-d.e/f"],
      ...["registry.example:443/kv:1.2.3", `ghcr.io/kv/concord:1.2.3@${DIGEST}`, `concord@${DIGEST}`],
    ],
    refused: ["", "https://ghcr.io/concord", "ghcr.io/Concord", "concord ", "concord:", "/concord", "concord/", "a@b"],
  },
  "image.tag": { taken: ["1.2.3", "latest", "v1_2-x", "a".repeat(128)], refused: ["", ":1", "1+2", "a/b", "-1"] },
  "image.digest": { taken: [DIGEST], refused: ["0a".repeat(32), "sha256:0a", DIGEST.toUpperCase(), `@${DIGEST}`] },
  "config.autoCompactionRetention": {
    taken: ["90s", "1h30m", "250ms", "24", "1000", "2592000000ms"],
    refused: ["", "1.5h", "1d", "1 h", "h", "-1h", "1h30"],
  },
  "config.extra[].name": { taken: ["max-key-bytes"], refused: ["--max-key-bytes", "max_key_bytes", "", "A"] },
  "tls.client.extraSubjectAltNames[]": {
    taken: [
      ...["concord.example.com", "*.example.com", "localhost", "_kv._tcp.example.com", "xn--bcher-kva.example"],
      ...["10.0.0.1", "::1", "2001:db8::1", "::ffff:10.0.0.1"],
    ],
    refused: [
      "https://kv.example.com",
      "kv.example.com:2379",
      "kv example",
      "bücher.example",
      "",
      "a.*.example",
      "10.0.0.0/8",
    ],
  },
  namespace: NAMESPACES,
  "namespaces[]": NAMESPACES,
  tenant: NAMES,
  "serviceAccounts[]": NAMES,
  "limits.bytes": { taken: ["1048576", "100Mi", "2G"], refused: ["", "0", "-1", "1MB", "1.5Gi", "100m"] },
  schedule: SCHEDULES,
  "maintenanceWindows[].schedule": SCHEDULES,
  "s3.bucket": {
    taken: ["my-backups", "a.b.c", "123"],
    refused: ["s3://my-backups", "my-backups/prod", "ab", "My", ""],
  },
  "s3.prefix": { taken: ["", ...FOLDERS.taken], refused: FOLDERS.refused },
  "s3.endpoint": {
    taken: [
      "https://s3.example.com",
      "http://minio:9000",
      "https://minio.example.com/",
      "https://example.com/minio",
      "http://[::1]:9000",
    ],
    refused: ["minio:9000", "https://", "s3://a", "https://key:secret@s3.example.com"],
  },
  path: FOLDERS,
  confirmClusterID: { taken: ["3f0c9e5d1a2b4c68"], refused: ["", "3F0C9E5D1A2B4C68", "3f0c", "0x3f0c9e5d1a2b4c"] },
};

/** Fields that hold the name of another object. */
const NAME_FIELDS =
  /(^|\.)(clusterRef|backupRef|\w+SecretRef|secretRef)\.name$|(^|\.)(claimName|secretName|serviceAccountName|volumeClaimNames\[\])$/;

interface Schema {
  readonly pattern?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly "x-kubernetes-validations"?: readonly { readonly rule: string; readonly message: string }[];
}

interface Form {
  readonly path: string;
  readonly expression: string;
}

/** Returns every regular expression that validates a single string. */
function formsIn(schema: Schema, path: string): readonly Form[] {
  const rules = (schema["x-kubernetes-validations"] ?? []).flatMap(
    ({ rule }) => /^(?:self|string\(self\))\.matches\((?:r"([^"]*)"|'([^']*)')\)$/.exec(rule)?.slice(1) ?? [],
  );
  const own = [schema.pattern, ...rules].filter((each) => each !== undefined);
  const fields = Object.entries(schema.properties ?? {}).flatMap(([name, field]) =>
    formsIn(field, path === "" ? name : `${path}.${name}`),
  );
  return [
    ...own.map((expression) => ({ path, expression })),
    ...fields,
    ...(schema.items === undefined ? [] : formsIn(schema.items, `${path}[]`)),
  ];
}

const forms = buildCrds().flatMap((crd) => {
  const { names, versions } = crd["spec"] as {
    readonly names: { readonly kind: string };
    readonly versions: readonly { readonly schema: { readonly openAPIV3Schema: Schema } }[];
  };
  const spec = versions[0]?.schema.openAPIV3Schema.properties?.["spec"] ?? {};
  return formsIn(spec, "").map((form) => ({ kind: names.kind, ...form }));
});

const examplesFor = (path: string): Examples | undefined =>
  NAME_FIELDS.test(path)
    ? NAMES
    : Object.entries(FORMS).find(([suffix]) => path === suffix || path.endsWith(`.${suffix}`))?.[1];

describe("string formats in the CRDs", () => {
  it.each(forms)(
    "$kind $path accepts valid values and rejects those that would fail later [C99] [C119]",
    ({ path, expression }) => {
      const examples = examplesFor(path);
      expect(examples, "has no examples").toBeDefined();
      const matches = (text: string) => new RegExp(expression, "u").test(text);
      expect(examples?.taken.filter((text) => !matches(text))).toEqual([]);
      expect(examples?.refused.filter(matches)).toEqual([]);
    },
  );

  it("are anchored and use only RE2 syntax", () => {
    // RE2 has no lookarounds or backreferences, and matches anywhere in a string unless anchored.
    expect(forms.filter(({ expression }) => !expression.startsWith("^") || !expression.endsWith("$"))).toEqual([]);
    expect(forms.filter(({ expression }) => /\(\?[=!<]|\\[1-9pP]/.test(expression))).toEqual([]);
  });
});

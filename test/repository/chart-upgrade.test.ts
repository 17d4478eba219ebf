import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadAll } from "js-yaml";
import { describe, expect, it } from "vitest";
import { ROOT } from "../compat/released/checkout.ts";
import { Release } from "../compat/released/release.ts";
import { temporaryFolder } from "../support/folder.ts";
import { shellBlock } from "./documents.ts";
import { programPath } from "./programs.ts";

const CHART = fileURLToPath(new URL("../../charts/concord-operator", import.meta.url));
const helm = programPath("helm");

interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly rules?: readonly { readonly resources: readonly string[] }[];
  readonly spec?: { readonly template?: { readonly spec: { readonly tolerations: readonly unknown[] } } };
}

function render(values: object, ...flags: string[]): readonly Rendered[] {
  const input = JSON.stringify({ image: { repository: "example.com/concord" }, crds: { install: false }, ...values });
  const text = execFileSync(helm ?? "", ["template", "concord-operator", CHART, "--values=-", ...flags], {
    input,
    stdio: "pipe",
  });
  return (loadAll(text.toString()) as (Rendered | null)[]).filter((object) => object !== null);
}

const tolerationsWith = (own: object): readonly unknown[] | undefined =>
  render({ tolerations: [own] }).find(({ kind }) => kind === "Deployment")?.spec?.template?.spec.tolerations;

describe.skipIf(helm === undefined)("the operator chart's values", () => {
  it("may be null where a list or map has only comments", () => {
    const names = [
      ...["podLabels", "podAnnotations", "nodeSelector", "affinity", "tolerations", "imagePullSecrets"],
      ...["topologySpreadConstraints", "watchNamespaces", "tracing", "extraArgs", "extraEnv", "extraVolumes"],
      ...["extraVolumeMounts", "extraObjects"],
    ];
    const nested = { serviceAccount: { annotations: null }, metrics: { service: { labels: null, annotations: null } } };
    expect(render({ ...Object.fromEntries(names.map((name) => [name, null])), ...nested })).toEqual(render({}));
  });

  it("get the default of a new value, which --reuse-values omits", () => {
    const names = render({ rbac: { aggregateClusterRoles: null } }).map(({ metadata }) => metadata.name);
    expect(names).toEqual(expect.arrayContaining(["concord-operator-view", "concord-operator-edit"]));
  });

  it("keep the pod on an unresponsive node with a toleration for all keys", () => {
    for (const own of [{ operator: "Exists" }, { operator: "Exists", effect: "NoExecute", tolerationSeconds: 600 }])
      expect(tolerationsWith(own)).toEqual([own]);
    expect(tolerationsWith({ operator: "Exists", effect: "NoSchedule" })).toHaveLength(3);
  });

  it("need no permission for nodes to install into given namespaces", () => {
    const rules = render({ watchNamespaces: ["a"] }).flatMap((object) => object.rules ?? []);
    const resources = rules.flatMap((rule) => rule.resources);
    expect([resources.includes("statefulsets"), resources.includes("nodes")]).toEqual([true, false]);
  });
});

it.skipIf(helm === undefined)(
  "a hub's volume keeps its size in a rollback where Kubernetes has the policy for that",
  () => {
    const kind = "MutatingAdmissionPolicy";
    const kinds = (...flags: string[]): string[] =>
      render({ crds: { install: true } }, ...flags).flatMap((each) => (each.kind.startsWith(kind) ? each.kind : []));
    expect(kinds(`--api-versions=admissionregistration.k8s.io/v1/${kind}`)).toEqual([kind, `${kind}Binding`]);
    expect(kinds()).toEqual([]);
  },
);

it("the manual upgrades a cluster with a patch in JSON, which kubectl expects after a brace", () => {
  const commands = 'helm() { :; }; kubectl() { if [ "$1" = patch ]; then printf %s "${4#--patch=}"; fi; }';
  const script = `TAG=0.7.0-a1; ${commands}\n${shellBlock("docs/operate/upgrading.md", "kubectl patch")}`;
  expect(JSON.parse(execFileSync("sh", ["-c", script]).toString())).toEqual({ spec: { image: { tag: "0.7.0-a1" } } });
});

type Schema = Readonly<Record<string, unknown>>;

/** Returns the keywords with which a schema may reject a value that an earlier one accepted. */
function tightened(before: Schema, now: Schema, path: string): readonly string[] {
  const includes = (all: unknown, some: unknown): boolean => [some].flat().every((each) => [all].flat().includes(each));
  return Object.entries(now).flatMap(([keyword, value]) => {
    const earlier = before[keyword];
    if (keyword === "description" || JSON.stringify(earlier) === JSON.stringify(value)) return [];
    if (keyword === "properties")
      return Object.entries((earlier ?? {}) as Record<string, Schema>).flatMap(([name, field]) =>
        tightened(field, (value as Record<string, Schema>)[name] ?? { removed: true }, `${path}.${name}`),
      );
    if (keyword === "type" || keyword === "enum") return includes(value, earlier) ? [] : `${path} ${keyword}`;
    if (keyword === "minimum" && Number(value) < Number(earlier)) return [];
    if (keyword === "maximum" && Number(value) > Number(earlier)) return [];
    const isSchema = typeof value === "object" && typeof earlier === "object" && !Array.isArray(value);
    return isSchema ? tightened(earlier as Schema, value as Schema, `${path}.${keyword}`) : `${path} ${keyword}`;
  });
}

// test/integration/released/resources.test.ts covers the custom resources of each release.
describe.each([Release.last()])("the values of $version", (release) => {
  const { commit } = release.json("release.json") as { readonly commit: string };
  const git = (...args: string[]) => spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  // A shallow clone lacks the commit.
  const isKnown = git("cat-file", "-e", commit).status === 0;
  const charts = ["concord-operator", "concord-hub"];

  it.skipIf(helm === undefined || !isKnown).each(charts)("are accepted by %s, also with --reuse-values", (name) => {
    const released = (file: string): string => git("show", `${commit}:charts/${name}/${file}`).stdout;
    const chart = join(temporaryFolder(), name);
    cpSync(join(ROOT, "charts", name), chart, { recursive: true });
    const schema = JSON.parse(readFileSync(join(chart, "values.schema.json"), "utf8")) as Schema;
    expect(tightened(JSON.parse(released("values.schema.json")) as Schema, schema, name)).toEqual([]);

    // With --reuse-values, the defaults of the earlier chart replace the current ones.
    writeFileSync(join(chart, "values.yaml"), released("values.yaml"));
    const own = name === "concord-hub" ? "encryption.existingSecret=a,tls.existingSecret=b" : "crds.install=false";
    const flags = ["--set=image.repository=example.com/concord", `--set=${own}`];
    expect(execFileSync(helm!, ["template", name, chart, ...flags]).toString()).toContain("kind: Deployment");
  });
});

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { loadAll } from "js-yaml";
import { describe, expect, it } from "vitest";
import { programPath } from "./programs.ts";

const CHART = fileURLToPath(new URL("../../charts/concord-operator", import.meta.url));
const helm = programPath("helm");

interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly rules?: readonly { readonly resources: readonly string[] }[];
  readonly spec?: { readonly template?: { readonly spec: { readonly tolerations: readonly unknown[] } } };
}

function render(values: object): readonly Rendered[] {
  const input = JSON.stringify({ crds: { install: false }, ...values });
  const text = execFileSync(helm ?? "", ["template", "concord-operator", CHART, "--values=-"], {
    input,
    stdio: "pipe",
  });
  return (loadAll(text.toString()) as (Rendered | null)[]).filter((object) => object !== null);
}

const tolerationsWith = (own: object): readonly unknown[] | undefined =>
  render({ tolerations: [own] }).find(({ kind }) => kind === "Deployment")?.spec?.template?.spec.tolerations;

describe.skipIf(helm === undefined)("values that were written for 0.1.0", () => {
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

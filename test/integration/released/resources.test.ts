import { loadAll } from "js-yaml";
import { describe, expect, test } from "vitest";
import { buildCrds } from "../../../operator/api/v1alpha1/crd.ts";
import type { ConcordClusterSpec } from "../../../operator/api/v1alpha1/cluster.ts";
import { conditionOf } from "../../../operator/plan/status/condition-list.ts";
import { ANNOTATION, LABEL } from "../../../operator/resources/labels.ts";
import type { KubernetesObject } from "../../../operator/resources/object.ts";
import { admit } from "../../compat/released/admission.ts";
import { ROOT } from "../../compat/released/checkout.ts";
import {
  chartNames,
  commandNames,
  flagNames,
  resourceNames,
  type ResourceDefinition,
} from "../../compat/released/interfaces.ts";
import { Release } from "../../compat/released/release.ts";
import { FAIR, OperatorProcess } from "../../model/operator-process.ts";
import { CLUSTER, World } from "../../model/operator-world.ts";
import { Child } from "../../support/child.ts";
import { runCommand } from "../../support/command.ts";
import { Prng } from "../../support/prng.ts";

// The settings and commands of the last release must be accepted unchanged. So must the Kubernetes objects of every
// release, because the API server has stored them.

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: ConcordClusterSpec;
}

const DEFINITIONS = buildCrds() as unknown as readonly ResourceDefinition[];

/** Returns the resource as the API server stores it, with the current defaults. */
function admitted(resource: Resource): Resource {
  const definition = DEFINITIONS.find(({ spec }) => spec.names.kind === resource.kind);
  expect(admit(resource, definition?.spec.versions[0]?.schema.openAPIV3Schema ?? {})).toEqual([]);
  return resource;
}

/** Returns the changes that the current operator makes to a cluster created by a release. There should be none. */
function changesTo(made: readonly KubernetesObject[], spec: ConcordClusterSpec): readonly string[] {
  const world = new World(new Prng("released"));
  // The simulated world has no pods other than the members.
  world.spec = Object.fromEntries(Object.entries(spec).filter(([name]) => name !== "continuousBackup"));
  const operator = new OperatorProcess(world);
  const settle = (): void => {
    for (let passes = 0; passes < PASSES_MAX; passes += 1) {
      const { plan, wrote } = operator.pass(FAIR);
      world.tick();
      if (!wrote && conditionOf(plan.status.conditions, "Ready")?.status === "True") return;
    }
    throw new Error(`Not ready: ${JSON.stringify(world.status)}`);
  };
  settle();
  for (const manifest of made) {
    world.find("StatefulSet", manifest.metadata.name)!.manifest = manifest;
    Object.assign(world.pods.get(`${manifest.metadata.name}-0`)!, { templateHash: templateHashOf(manifest) });
  }
  operator.restart();
  operator.trace.length = 0;
  settle();
  const others = made.filter((manifest) => {
    const live = world.find("StatefulSet", manifest.metadata.name)!.manifest;
    return templateHashOf(live) !== templateHashOf(manifest);
  });
  return [...operator.trace, ...others.map(({ metadata }) => `another template for ${metadata.name}`)];
}

/** Gives an object the name and the UID of the simulated world's cluster. */
function renamed(object: KubernetesObject, name: string): KubernetesObject {
  const uid = object.metadata.labels![LABEL.clusterUid]!;
  const text = JSON.stringify(object)
    .replaceAll(`"data-${name}-${uid.slice(0, 5)}`, `"data-${CLUSTER.name}-${CLUSTER.uid.slice(0, 5)}`)
    .replaceAll(`"${name}`, `"${CLUSTER.name}`)
    .replaceAll(uid, CLUSTER.uid);
  return JSON.parse(text) as KubernetesObject;
}

const templateHashOf = ({ spec }: KubernetesObject): string | undefined =>
  (spec as { template: { metadata: KubernetesObject["metadata"] } }).template.metadata.annotations?.[
    ANNOTATION.templateHash
  ];

const PASSES_MAX = 400;

const missing = (then: readonly string[], now: readonly string[]): readonly string[] =>
  then.filter((name) => !now.includes(name));

const outputOf = (...argv: readonly string[]) => Child.concord(argv).output();

const last = Release.last();

test(`every field, chart value, command and flag of ${last.version} still exists`, async () => {
  const names = last.json("names.json") as Readonly<Record<"charts" | "commands" | "resources", readonly string[]>>;
  const flags = flagNames(await outputOf("operator", "--help")).map((flag) => `concord operator ${flag}`);
  const commands = [...commandNames(await outputOf("completion", "bash")), ...flags];
  expect(missing(names.resources, resourceNames(DEFINITIONS))).toEqual([]);
  expect(missing(names.charts, chartNames(ROOT))).toEqual([]);
  expect(missing(names.commands, commands)).toEqual([]);
});

test(`a member's configuration file for ${last.version} is accepted`, async () => {
  expect(await runCommand(["config", "check", last.path("node.yaml")])).toMatchObject({ status: 0, err: "" });
});

describe.each(Release.all())("resources stored by $version", (release) => {
  const resources = loadAll(release.text("resources.yaml")) as readonly Resource[];

  test.each(resources)("$kind $metadata.name is accepted", (resource) => {
    admitted(resource);
  });

  const made = release
    .text("operator.jsonl")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { readonly cluster: string; readonly object: KubernetesObject });

  test.each([...new Set(made.map(({ cluster }) => cluster))])(
    "no member of %s restarts, unless its spec changes",
    (name) => {
      const { spec } = admitted(
        resources.find(({ kind, metadata }) => kind === "ConcordCluster" && metadata.name === name)!,
      );
      const objects = made.filter(({ cluster }) => cluster === name).map(({ object }) => renamed(object, name));
      expect(objects).toHaveLength(spec.replicas ?? 0);
      expect(changesTo(objects, spec)).toEqual([]);
      expect(changesTo(objects, { ...spec, image: { tag: "2" } })).not.toEqual([]);
    },
  );
});

import { loadAll } from "js-yaml";
import { expect, test } from "vitest";
import { textOf } from "./documents.ts";

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: { readonly scheduling?: { readonly priorityClassName?: string } };
}

test("the production example defines its priority class, because GKE admits the system's only where a quota does", () => {
  const manifests = loadAll(textOf("operator/examples/production.yaml")) as Manifest[];
  const used = manifests.flatMap(({ spec }) => spec?.scheduling?.priorityClassName ?? []);
  const defined = manifests.filter(({ kind }) => kind === "PriorityClass").map(({ metadata }) => metadata.name);
  expect(used).toHaveLength(1);
  expect(defined).toEqual(used);
});

// Assigns each file to a product, so that a check can run all tests of the products that have changed.
import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const PRODUCTS = ["store", "hub", "operator"] as const;
export type Product = (typeof PRODUCTS)[number];
/** The tests of `shared` run after every change. */
export type Project = Product | "shared";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** The first row that matches a path decides. Everything else is shared. */
const OWNERS: readonly (readonly [Project, RegExp])[] = [
  // These tests run more than one product.
  ["shared", /^test\/integration\/(released\/|console-files\.|access\/own-ca\.|backup\/locations\.)/],
  ["shared", /^test\/security\/compile-cache\./],
  // The hub's tests use these helpers too.
  ["shared", /^test\/chaos\/(memory-group|power-cuts\/[\w-]+)\.ts$/],
  ["hub", /^(hub|examples|test\/hub|test\/support\/hub)\//],
  ["operator", /^(operator|charts|crds|test\/operator|test\/e2e|test\/support\/(operator|fake-apiserver))\//],
  ["operator", /^test\/model\/operator-/],
  ["store", /^(node|test\/(chaos|conformance|fuzz|integration|model|raft|security|simulation))\//],
];

export const projectOf = (path: string): Project => OWNERS.find(([, pattern]) => pattern.test(path))?.[0] ?? "shared";

/** Returns the products whose tests a changed file can break. Shared code can break all of them. */
export function productsAffectedBy(path: string): readonly Product[] {
  if (path.endsWith(".md") || /^(docs|test\/repository)\//.test(path)) return [];
  const project = projectOf(path);
  return project === "shared" ? PRODUCTS : [project];
}

/** Returns the paths of all test files, including those that need a browser, Kubernetes or other software. */
export const testFiles = (): string[] =>
  globSync("{common,node,operator,hub,test}/**/*.test.ts", { cwd: ROOT, exclude: ["**/node_modules"] })
    .map((path) => path.replaceAll("\\", "/"))
    .sort();

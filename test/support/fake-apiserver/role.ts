import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { PolicyRule } from "../../../tools/generate/rbac.ts";
import { type Address, Rejection } from "./storage.ts";

/** `group/resource verb`; a sub-resource belongs to the resource. */
export const permissionsOf = (rules: readonly PolicyRule[]): readonly string[] =>
  rules.flatMap(({ apiGroups, resources, verbs }) =>
    apiGroups.flatMap((group) => resources.flatMap((name) => verbs.map((verb) => `${group}/${name} ${verb}`))),
  );

/** A request as RBAC judges it. */
export interface Attempt {
  readonly method: string;
  readonly address: Address;
  readonly subresource: string;
  readonly watch: boolean;
  /** Server-side apply of what is not there: needs the right to create it too. */
  readonly creates: boolean;
}

const VERBS: Readonly<Record<string, string>> = { POST: "create", PUT: "update", PATCH: "patch", DELETE: "delete" };

/** What somebody may do, and what of it was made use of. */
export class Role {
  readonly #granted: ReadonlySet<string>;
  readonly used = new Set<string>();
  readonly refused = new Set<string>();

  constructor(rules: readonly PolicyRule[]) {
    this.#granted = new Set(permissionsOf(rules));
  }

  /** @throws Refusal 403 */
  demand({ method, address, subresource, watch, creates }: Attempt): void {
    const verb = VERBS[method] ?? (watch ? "watch" : address.name === "" ? "list" : "get");
    const resource = subresource === "" ? address.resource : `${address.resource}/${subresource}`;
    for (const right of [`${resource} ${verb}`, ...(creates ? [`${resource} create`] : [])]) {
      if (!this.#granted.has(right)) {
        this.refused.add(right);
        throw new Rejection(403, "Forbidden", `The operator lacks the permission ${right}`);
      }
      this.used.add(right);
    }
  }
}

/** Where the test files of one run leave what they made use of. */
const DIRECTORY = process.env["CONCORD_TEST_RBAC"];

/** @param testFile name without its folder */
export function keepPermissions(testFile: string, permissions: ReadonlySet<string>): void {
  if (DIRECTORY === undefined) return;
  mkdirSync(DIRECTORY, { recursive: true });
  appendFileSync(join(DIRECTORY, testFile), [...permissions, ""].join("\n"));
}

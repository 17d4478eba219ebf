import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { PolicyRule } from "../../../tools/generate/rbac.ts";
import { type Address, Rejection } from "./storage.ts";

/** Lists permissions as `group/resource verb`. A subresource is part of the resource name. */
export const permissionsOf = (rules: readonly PolicyRule[]): readonly string[] =>
  rules.flatMap(({ apiGroups, resources, verbs }) =>
    apiGroups.flatMap((group) => resources.flatMap((name) => verbs.map((verb) => `${group}/${name} ${verb}`))),
  );

/** The attributes of a request that RBAC checks. */
export interface Attempt {
  readonly method: string;
  readonly address: Address;
  readonly subresource: string;
  readonly watch: boolean;
  /** A server-side apply of a missing object also needs the `create` permission. */
  readonly creates: boolean;
}

const VERBS: Readonly<Record<string, string>> = { POST: "create", PUT: "update", PATCH: "patch", DELETE: "delete" };

/** A set of permissions that records which were used and which were missing. */
export class Role {
  readonly #granted: ReadonlySet<string>;
  readonly used = new Set<string>();
  readonly refused = new Set<string>();

  constructor(rules: readonly PolicyRule[]) {
    this.#granted = new Set(permissionsOf(rules));
  }

  /** @throws Rejection with status 403 */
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

/** The directory in which the test files of one run record the permissions that they used. */
const DIRECTORY = process.env["CONCORD_TEST_RBAC"];

/** @param testFile - the file name without its folder */
export function keepPermissions(testFile: string, permissions: ReadonlySet<string>): void {
  if (DIRECTORY === undefined) return;
  mkdirSync(DIRECTORY, { recursive: true });
  appendFileSync(join(DIRECTORY, testFile), [...permissions, ""].join("\n"));
}

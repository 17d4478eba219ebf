import { statSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { ConcordError, invalidArgument } from "../../common/errors.ts";
import type { Connector } from "./connector.ts";
import { fieldsOf, numberOf, textOf } from "./content.ts";
import { BUILT_IN } from "./index.ts";
import { membersOf } from "./members.ts";

const STEPS = ["send", "poll", "typing", "download", "check"];
const FUNCTIONS = ["receive", "limitsFor", "idOf", "address", "validate", "verify", "challenge"];
const REQUIRED = ["send", "receive"];
const LIMITS = ["perSecond", "perSecondInConversation", "burstInConversation"];

/** Returns the built-in connectors, followed by the default export of each file: one connector or a list. */
export async function loadConnectors(paths: readonly string[]): Promise<Connector[]> {
  const connectors = [...BUILT_IN];
  for (const path of paths) {
    for (const connector of [await defaultExport(path)].flat()) {
      const problem = problemOf(connector, connectors);
      if (problem !== undefined) throw invalidArgument(`The connector in ${path} ${problem}`);
      connectors.push(membersOf(fieldsOf(connector)));
    }
  }
  return connectors;
}

async function defaultExport(path: string): Promise<unknown> {
  const failed = (reason: string, cause?: unknown): ConcordError =>
    new ConcordError("CONCORD_FILE_FAILED", `Cannot load the connector ${path}: ${reason}`, { cause });
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) throw failed("the file does not exist. Check --connectors");
  const exports = (await import(pathToFileURL(path).href).catch((cause: unknown) => {
    throw failed(`${String(cause)}. Run the file with node to see the line`, cause);
  })) as { readonly default?: unknown };
  if (exports.default === undefined) throw failed("it has no default export. Add `export default { name, … }`");
  return exports.default;
}

function problemOf(connector: unknown, known: readonly Connector[]): string | undefined {
  const members = fieldsOf(connector);
  const name = textOf(members["name"]) ?? "";
  if (!/^[a-z][a-z0-9-]{0,63}$/.test(name)) return 'has no valid `name`. Use lower-case letters, digits and "-"';
  // The notices of an account belong to the person `account:<name>`.
  if (name === "account" || known.some((other) => other.name === name))
    return `has the name "${name}", which is taken. Choose another`;
  if (fieldsOf(members["settings"])["type"] !== "object")
    return 'has no valid `settings`. Provide a JSON Schema with `type: "object"`';
  const limit = LIMITS.find((each) => (numberOf(fieldsOf(members["limits"])[each]) ?? 0) <= 0);
  if (limit !== undefined) return `has no valid \`limits.${limit}\`. Use a positive number`;
  for (const method of [...STEPS, ...FUNCTIONS]) {
    const value = members[method];
    if (value === undefined && !REQUIRED.includes(method)) continue;
    const form = `${STEPS.includes(method) ? "*" : ""}${method}(…) {…}`;
    // An async function is the likely mistake, and the hub would not wait for its result.
    if (typeof value !== "function" || value.constructor.name.startsWith("Async"))
      return `has no valid \`${method}\`. Write it as \`${form}\`, without async`;
  }
  return undefined;
}

import type { Connector } from "./connector.ts";

type Release = NonNullable<Connector["writtenFor"]>;

const RELEASES: readonly Release[] = ["0.2.0", "0.3.0", "0.4.0"];
/** The release that added each member. A `step` returns a generator. */
const MEMBERS: Readonly<Record<Exclude<keyof Connector, "writtenFor">, Release | `${Release} ${"step" | "number"}`>> = {
  name: "0.2.0",
  settings: "0.2.0",
  limits: "0.2.0",
  hasOwnAddresses: "0.2.0",
  limitsFor: "0.2.0",
  idOf: "0.2.0",
  apiEnds: "0.2.0",
  address: "0.2.0",
  validate: "0.2.0",
  send: "0.2.0",
  verify: "0.2.0",
  challenge: "0.2.0",
  receive: "0.2.0",
  poll: "0.2.0",
  typing: "0.2.0",
  download: "0.2.0",
  check: "0.2.0",
  typingMs: "0.3.0 number",
  isInternational: "0.3.0",
  isGroup: "0.3.0",
  isPrivate: "0.3.0",
  ownerOf: "0.3.0",
  validateChange: "0.3.0",
  preview: "0.3.0 step",
  edit: "0.3.0 step",
  delete: "0.3.0 step",
  diagnose: "0.3.0 step",
  templates: "0.3.0 step",
  isStable: "0.4.0",
};

/**
 * Returns the members of a loaded connector that are meant for the hub. A connector may have used a name for itself
 * before a release gave it a meaning. One that names no release can be of 0.2.0 or 0.3.0, so the form of a member decides.
 */
export function membersOf(connector: Readonly<Record<string, unknown>>): Connector {
  const newest = RELEASES.indexOf(RELEASES.find((each) => each === connector["writtenFor"]) ?? "0.3.0");
  const members = Object.entries(MEMBERS).flatMap(([name, entry]): [string, unknown][] => {
    const [value, [release, kind = "function"]] = [connector[name], entry.split(" ")];
    const since = RELEASES.indexOf(release as Release);
    if (value === undefined || since > newest) return [];
    if (typeof value !== "function") return since === 0 || typeof value === kind ? [[name, value]] : [];
    if (kind === "number" || (since > 0 && value.constructor.name.startsWith("Async"))) return [];
    const method = (...values: unknown[]): unknown => Reflect.apply(value, connector, values);
    return [[name, kind === "step" ? (...values: unknown[]) => asExchange(method(...values)) : method]];
  });
  return Object.fromEntries(members) as unknown as Connector;
}

const asExchange = (result: unknown): unknown =>
  typeof (result as Partial<Generator> | undefined)?.next === "function" ? result : undefined;

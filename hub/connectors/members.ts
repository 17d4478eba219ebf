import type { ChannelEvent, Connector, MessageReceived } from "./connector.ts";

type Release = NonNullable<Connector["writtenFor"]>;

const RELEASES: readonly Release[] = ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"];
/** The release that added each member after 0.2.0. Every new member needs an entry. A `step` returns a generator. */
const ADDED: Readonly<
  Partial<Record<keyof Connector, Release | `${Release} ${"step" | "number" | "boolean" | "string"}`>>
> = {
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
  ignoresMetadata: "0.4.0 boolean",
  replyWindowMs: "0.4.0 number",
  optsOutOfMarketing: "0.4.0 boolean",
  closedWindowAdvice: "0.5.0 string",
  replyRules: "0.5.0",
  isOwnFile: "0.5.0",
  profile: "0.5.0 step",
  dailyLimit: "0.6.0 step",
};

/**
 * Returns a view of a loaded connector with only the members that the hub may use. An older connector may have a member
 * of its own whose name a later release added to the interface. Without `writtenFor`, the connector may target 0.2.0 or
 * 0.3.0, so a member added in 0.3.0 is used only if it has the expected type.
 */
export function membersOf(connector: Readonly<Record<string, unknown>>): Connector {
  const newest = RELEASES.indexOf(RELEASES.find((each) => each === connector["writtenFor"]) ?? "0.3.0");
  const get = (_: object, name: keyof Connector): unknown => {
    if (name === "writtenFor") return RELEASES[newest];
    const [value, [release, kind = "function"]] = [connector[name], (ADDED[name] ?? "0.2.0").split(" ")];
    const since = RELEASES.indexOf(release as Release);
    if (since > newest) return undefined;
    if (typeof value !== "function") return since === 0 || typeof value === kind ? value : undefined;
    if (kind === "number" || (since > 0 && value.constructor.name.startsWith("Async"))) return undefined;
    const method = (...values: unknown[]): unknown => Reflect.apply(value, connector, values);
    return kind === "step" ? (...values: unknown[]) => asExchange(method(...values)) : method;
  };
  return new Proxy({}, { get }) as Connector;
}

/** Removes the fields of an event that 0.6.0 added, if a loaded connector may use their names for something else. */
export function eventAsWritten({ writtenFor = "0.6.0" }: Connector, event: ChannelEvent): ChannelEvent {
  if (RELEASES.indexOf(writtenFor) >= RELEASES.indexOf("0.6.0")) return event;
  const { standby: _, isAsChat: __, ...others } = event as MessageReceived;
  return others;
}

const asExchange = (result: unknown): unknown =>
  typeof (result as Partial<Generator> | undefined)?.next === "function" ? result : undefined;

import { ConcordError } from "../../../common/errors.ts";
import { type Names, oneOf, textOf, unexpected, checkedInteger } from "../../client/store/checks.ts";
import { warnOfOthers } from "../../client/store/lenient.ts";
import { LIMIT_CEILINGS } from "../../machine/limits.ts";
import { lenientOpenOptions } from "./lenient-options.ts";
import type { ClusterOptions, FoundingMember, MemberDiscovery, OpenOptions } from "./options.ts";

const DISCOVERY: Names<MemberDiscovery> = { service: true, size: true, servers: true };
const MEMBER: Names<FoundingMember> = { name: true, peerUrls: true };
const LEVELS = ["debug", "info", "warn", "error"] as const;
const FORM = 'Expected either dataDir or memory: true, as in Concord.open({ dataDir: "./data" })';

/** Validators by option name. The remaining options are validated together with the defaults. */
const CHECKS: Readonly<Partial<Record<keyof OpenOptions, (name: string, value: never) => unknown>>> = {
  name: textOf,
  cluster: checkCluster,
  listenClientUrls: texts,
  auth: (name, value: string) => oneOf(name, value, ["on", "off"]),
  logger: (name, value: unknown) => {
    const logger = objectFrom(name, value, "an object with debug, info, warn and error, such as console");
    for (const level of LEVELS)
      if (typeof logger[level] !== "function") throw unexpected(`logger.${level}`, logger[level], "a function");
  },
  quotaBytes: (name, value: number) => checkedInteger(name, value, 1),
  maxRequestBytes: (name, value: number) => {
    const { valueBytesMax } = LIMIT_CEILINGS;
    if (checkedInteger(name, value, 1) > valueBytesMax) throw unexpected(name, value, `at most ${valueBytesMax}`);
  },
  compressValuesOver: (name, value: number) => checkedInteger(name, value),
  pooledBuffers: (name, value: unknown) => {
    if (typeof value !== "boolean") throw unexpected(name, value, "true or false");
  },
  heartbeatMs: milliseconds,
  electionTimeoutMs: milliseconds,
  readyTimeoutMs: milliseconds,
};

/**
 * JavaScript callers can pass anything, so the options are validated before anything is opened.
 *
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` that names the option and what was expected.
 */
export function checkedShape(options: OpenOptions): OpenOptions {
  try {
    const given = lenientOpenOptions(
      objectFrom("The argument of Concord.open", options, '{ dataDir: "./data" } or { memory: true }'),
    );
    const { memory, dataDir } = given;
    if (memory !== true && dataDir !== undefined) textOf("dataDir", dataDir as string);
    if ((memory === true) === (typeof dataDir === "string" && dataDir !== ""))
      throw new ConcordError("CONCORD_CONFIGURATION_INVALID", FORM);
    for (const [name, check] of Object.entries(CHECKS))
      if (given[name] !== undefined) check(name, given[name] as never);
    return given as unknown as OpenOptions;
  } catch (error) {
    if (!ConcordError.is(error)) throw error;
    throw new ConcordError("CONCORD_CONFIGURATION_INVALID", error.message);
  }
}

function checkCluster(name: string, value: unknown): void {
  const form = '{ members: [{ name: "a", peerUrls: ["http://host:2380"] }] }';
  const cluster = objectFrom(name, value, form) as unknown as ClusterOptions;
  const { members, listenPeerUrls, state, token } = cluster;
  if (listenPeerUrls !== undefined) texts(`${name}.listenPeerUrls`, listenPeerUrls);
  if (state !== undefined) oneOf(`${name}.state`, state, ["new", "existing"]);
  if (token !== undefined) textOf(`${name}.token`, token);
  const at = `${name}.members`;
  if (!Array.isArray(members)) {
    const discovery = objectFrom(at, members, "an array of members, or { service, size }");
    warnOfOthers(at, discovery, DISCOVERY);
    const { service, servers } = discovery as unknown as MemberDiscovery;
    textOf(`${at}.service`, service);
    if (servers !== undefined) texts(`${at}.servers`, servers);
    return;
  }
  for (const [index, each] of members.entries()) {
    const member = objectFrom(`${at}[${index}]`, each, "{ name, peerUrls }") as unknown as FoundingMember;
    warnOfOthers(`A member in ${at}`, member, MEMBER);
    const { name: memberName, peerUrls } = member;
    textOf(`${at}[${index}].name`, memberName);
    texts(`${at}[${index}].peerUrls`, peerUrls);
  }
}

function texts(name: string, value: unknown): void {
  if (!Array.isArray(value)) throw unexpected(name, value, "an array of strings");
  for (const [index, each] of value.entries()) textOf(`${name}[${index}]`, each as string);
}

function milliseconds(name: string, value: unknown): void {
  if (!(typeof value === "number" && value >= 0)) throw unexpected(name, value, "a number of milliseconds");
}

function objectFrom(name: string, value: unknown, expected: string): Readonly<Record<string, unknown>> {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw unexpected(name, value, expected);
}

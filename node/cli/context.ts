import { type Command, Option } from "commander";
import { ConcordError } from "../contract/errors.ts";
import { baseUrl } from "../client/endpoint.ts";
import { leaseOf } from "../contract/text.ts";
import { CLI_USER_AGENT } from "../contract/user-agents.ts";
import { decodeText, variable } from "../text/file-text.ts";
import { parseJson } from "../text/json-text.ts";
import { addCredentialOptions, credentialsOf } from "./credential-options.ts";
import { etcdctlFiles } from "./etcdctl-variables.ts";
import { millisecondsOf } from "./flag-units.ts";
import { CONNECTION_OPTIONS } from "./help.ts";
import { addOutputOption } from "./output.ts";
import { StoredLogins } from "./stored-logins.ts";
import type { Credentials } from "../client/credentials.ts";
import { type Client as Store, connect } from "../client/connect.ts";
import type { Transport } from "../client/session/member-connection.ts";
import { type ClientTls, clientTlsFromFiles, hasTls, readPemFile } from "../client/client-tls.ts";
import type { ConnectionOptions } from "../client/http-connection.ts";

/** What a command may touch besides the network. */
export interface CommandIo {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Bytes go out as they are. */
  stdout(text: string | Uint8Array): void;
  stderr(text: string): void;
  /** Shows how far something has come in place of what was shown before, to a person who looks on; empty: nothing more. */
  progress(text: string): void;
  /** Everything on standard input. Rejects with `CONCORD_USAGE` when that is more than a command takes. */
  readStdin(): Promise<Uint8Array>;
  /** Standard input, if a person types there. */
  terminal?(): NodeJS.ReadableStream | undefined;
  /** Whether a person typed this command in a shell. A script is never prompted, even if it has a terminal. */
  wasTyped?(): Promise<boolean>;
  /** Aborted when somebody asks this process to end; asking for it takes the signals over from Node.js. */
  interrupted(): AbortSignal;
}

export type OutputFormat = "text" | "json";

/** Options that every command against a running cluster has. */
export interface ClientOptions {
  readonly endpoints: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly timeout: string;
  readonly output: OutputFormat;
  /** From `--user`, `--token-file` or their variables. */
  readonly credentials?: Credentials | undefined;
  /** Used where there are no credentials. */
  readonly logins?: StoredLogins | undefined;
}

export const ENDPOINT_DEFAULT = "http://127.0.0.1:2379";

/**
 * The flags of etcdctl where it has them. `CONCORD_ENDPOINTS`, `CONCORD_CACERT`, `CONCORD_CERT`, `CONCORD_KEY` set them too, and
 * then etcdctl's own variables do.
 */
export function addEndpointOptions(command: Command, io: CommandIo): Command {
  const { env } = io;
  const endpoints = variable(env, "CONCORD_ENDPOINTS", "ETCDCTL_ENDPOINTS") ?? ENDPOINT_DEFAULT;
  const option = (flags: string, description: string, fallback: string | undefined): Option => {
    const made = new Option(flags, description).helpGroup(CONNECTION_OPTIONS);
    return fallback === undefined ? made : made.default(fallback);
  };
  command
    .addOption(option("--endpoints <url,...>", "client URLs of members", endpoints))
    .addOption(option("--cacert <path>", "CA certificates of the servers (PEM)", variable(env, "CONCORD_CACERT")))
    .addOption(option("--cert <path>", "client certificate (PEM)", variable(env, "CONCORD_CERT")))
    .addOption(option("--key <path>", "private key of the client certificate (PEM)", variable(env, "CONCORD_KEY")))
    .addOption(option("--timeout <duration>", "request timeout; a plain number is milliseconds", "5s"))
    .hook("preAction", () => {
      const files = etcdctlFiles(command.opts(), env, (message) => io.stderr(`Warning: ${message}\n`));
      for (const [name, path] of Object.entries(files)) command.setOptionValue(name, path);
    });
  return addOutputOption(command);
}

/** Where the cluster is, and who asks. */
export function addClientOptions(command: Command, io: CommandIo): Command {
  const request = async (prompt: string): Promise<string> => {
    if (io.terminal?.() !== undefined) return (await import("./password-input.ts")).readPassword(io, prompt);
    // Standard input belongs to the command: it may be the value of a put.
    const message = "No password was given, and there is no terminal to prompt for one. Set CONCORD_PASSWORD";
    throw new ConcordError("CONCORD_USAGE", message);
  };
  return addCredentialOptions(addEndpointOptions(command, io)).hook("preAction", async () => {
    command.setOptionValue("logins", StoredLogins.of(io.env));
    const credentials = await credentialsOf(command.opts(), io.env, request);
    command.setOptionValue("credentials", credentials ?? tokenOfVariable(command.opts(), io));
  });
}

/** Earlier releases ignored `CONCORD_TOKEN`, so it must not replace an identity that a script already has. */
function tokenOfVariable(options: ClientOptions, io: CommandIo): Credentials | undefined {
  const token = variable(io.env, "CONCORD_TOKEN");
  if (token === undefined) return undefined;
  const stored = options.logins?.tokenFor(endpointsOf(options));
  if (stored === undefined ? tlsFiles(options).cert === undefined : stored === token) return { token };
  const identity = stored === undefined ? "the client certificate" : "the stored login";
  io.stderr(`Warning: CONCORD_TOKEN is ignored in favor of ${identity}. To use the token, pass it with --token-file\n`);
  return undefined;
}

/** A script gives what it has not as empty. */
function tlsFiles({ cacert, cert, key }: ClientOptions): Parameters<typeof clientTlsFromFiles>[0] {
  return { ca: cacert || undefined, cert: cert || undefined, key: key || undefined };
}

/**
 * @param urls - all that the connection may go to: a stored login is used only if it was made for them
 * @throws ConcordError `CONCORD_USAGE`
 */
export function connectionOptions(
  options: ClientOptions,
  urls: readonly string[],
): { readonly tls: ClientTls; readonly timeoutMs: number; readonly credentials: Credentials | undefined } {
  const files = tlsFiles(options);
  if ((files.cert === undefined) !== (files.key === undefined)) {
    throw new ConcordError("CONCORD_USAGE", "--cert and --key must be given together");
  }
  const token = options.credentials === undefined ? options.logins?.tokenFor(urls) : undefined;
  const credentials = token === undefined ? options.credentials : { token };
  // Deployments with optional TLS pass the same flags either way, with empty files while it is off.
  const isPlain = urls.length > 0 && !urls.some((url) => url.startsWith("https:"));
  if (isPlain) for (const path of Object.values(files)) readPemFile(path);
  return {
    tls: isPlain ? {} : clientTlsFromFiles(files),
    credentials,
    timeoutMs: millisecondsOf("--timeout", options.timeout, 1),
  };
}

/** The options of a connection to one member, which identify its requests as those of the command line. */
export function memberOptions(options: ClientOptions, url: string): ConnectionOptions {
  return { ...connectionOptions(options, [url]), userAgent: CLI_USER_AGENT };
}

/**
 * URLs of members. As etcdctl has it, one may do without a scheme, which is then https where there are certificates.
 *
 * @throws ConcordError `CONCORD_USAGE`, `CONCORD_INVALID_ARGUMENT`
 */
export function endpointsOf(options: ClientOptions): readonly string[] {
  const isSecure = hasTls(tlsFiles(options));
  const endpoints = options.endpoints
    .split(",")
    .filter((each) => each.trim() !== "")
    .map((each) => baseUrl(each, isSecure));
  if (endpoints.length > 0) return endpoints;
  throw new ConcordError(
    "CONCORD_USAGE",
    `--endpoints is "${options.endpoints}", expected addresses like ${ENDPOINT_DEFAULT}`,
  );
}

/**
 * The store of a cluster, at whichever endpoint answers, for a request or a few. They go over REST: for a session, more has to
 * be loaded than the request takes.
 */
export async function withStore<T>(options: ClientOptions, use: (store: Store) => Promise<T>): Promise<T> {
  await using store = await openStore(options, "rest");
  return await use(store);
}

/** The same for commands that keep running, such as a watch or a lock. */
export async function withSession<T>(options: ClientOptions, use: (store: Store) => Promise<T>): Promise<T> {
  await using store = await openStore(options, undefined);
  return await use(store);
}

function openStore(options: ClientOptions, transport: Transport | undefined): Promise<Store> {
  const endpoints = endpointsOf(options);
  return connect({
    endpoints,
    ...connectionOptions(options, endpoints),
    ...(transport === undefined ? {} : { transport }),
  });
}

interface Client {
  close(): Promise<void>;
}

type ClientClass<C extends Client> = new (url: string, options: ConnectionOptions) => C;

export interface EndpointChoice {
  /** The request may be sent again although it may have been carried out. @default false */
  readonly repeatable?: boolean;
}

/**
 * Runs `use` against the first member that can be reached. Only a request that certainly was not executed, or that may
 * be repeated, is retried at the next member.
 *
 * @param load - the class of the client, which is loaded when a command needs it
 */
export async function atAnyEndpoint<C extends Client, T>(
  options: ClientOptions,
  load: () => Promise<ClientClass<C>>,
  use: (client: C) => Promise<T>,
  { repeatable = false }: EndpointChoice = {},
): Promise<T> {
  const endpoints = endpointsOf(options);
  const Client = await load();
  let last: unknown;
  for (const url of endpoints) {
    const client = new Client(url, memberOptions(options, url));
    try {
      return await use(client);
    } catch (error) {
      if (!ConcordError.is(error) || !(error.outcome === "unknown" ? repeatable : error.retryable)) throw error;
      last = error;
    } finally {
      await client.close();
    }
  }
  throw last;
}

/** A whole number that a flag or an argument has to be. */
export function parseInteger(flag: string, text: string, minimum: number): number {
  const value = /^\d{1,15}$/.test(text) ? Number(text) : NaN;
  if (value >= minimum) return value;
  throw new ConcordError("CONCORD_USAGE", `${flag} is "${text}", expected an integer of at least ${minimum}`);
}

export function optionalNumber(flag: string, text: string | undefined, minimum: number): number | undefined {
  return text === undefined ? undefined : parseInteger(flag, text, minimum);
}

/** As `etcdctl` and this print it; leading zeros may be missing. */
export function leaseId(flag: string, text: string): bigint {
  if (/^[0-9a-f]{1,16}$/i.test(text)) return leaseOf(text);
  throw new ConcordError("CONCORD_USAGE", `${flag} is "${text}", expected a lease id of up to 16 hex digits`);
}

const READ_FAILURES: Readonly<Record<string, string>> = {
  ENOENT: "it does not exist",
  EISDIR: "it is a directory",
  EACCES: "permission denied",
};

/** What a command reads: a file, or standard input when none is named. */
export async function readInput(io: CommandIo, file: string | undefined): Promise<Uint8Array> {
  if (file === undefined || file === "-") return io.readStdin();
  const { readFile } = await import("node:fs/promises");
  try {
    return await readFile(file);
  } catch (cause) {
    const { code = "", message } = cause as NodeJS.ErrnoException;
    const reason = READ_FAILURES[code] ?? message;
    throw new ConcordError("CONCORD_FILE_FAILED", `Cannot read the file "${file}": ${reason}`, { cause });
  }
}

/** The same for JSON that people write. @throws ConcordError that names the line, or the encoding */
export async function readJson(io: CommandIo, file: string | undefined): Promise<unknown> {
  const name = file === undefined || file === "-" ? "Standard input" : `The file "${file}"`;
  const text = decodeText(await readInput(io, file), name, "CONCORD_USAGE");
  return parseJson(text, name, "CONCORD_USAGE");
}

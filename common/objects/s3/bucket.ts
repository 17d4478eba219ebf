import { readFileSync } from "node:fs";
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { getCACertificates } from "node:tls";
import { S3Client, type ServiceInputTypes, type ServiceOutputTypes } from "@aws-sdk/client-s3";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import { ConcordError } from "../../errors.ts";
import { pemOf, readCertificates } from "../../certificates/pem.ts";
import { type Credentials, credentialsOf, type Environment } from "./credentials.ts";
import { bucketFailure } from "./failure.ts";
import { type ServiceState, Retries } from "./retries.ts";
import { addressing, corrected, profileCaBundle, type Settings, settingsOf } from "./settings.ts";

export interface Timeouts {
  /** The idle timeout, which applies while no byte is sent or received. A request has no total time limit. */
  readonly silenceMs: number;
  /** How long a request is retried after network errors or transient service errors. */
  readonly retryMs: number;
}

const TIMEOUTS: Timeouts = { silenceMs: 300_000, retryMs: 180_000 };
const CONNECT_MS = 10_000;
/**
 * The connection timeout per IP address, after which Node.js tries the next. The default is too short for slow links.
 */
const ADDRESS_MS = 2000;
/** A service may correct the region and the addressing style, once each. */
const CORRECTIONS_MAX = 2;

/** An SDK command with its input and output types. */
type Command<Input extends ServiceInputTypes, Output extends ServiceOutputTypes> = Parameters<
  typeof S3Client.prototype.send<Input, Output>
>[0];

/** A bucket in Amazon S3 or an S3-compatible service. */
export class Bucket {
  readonly name: string;
  readonly #credentials: Credentials;
  readonly #agents: { readonly httpAgent: HttpAgent; readonly httpsAgent: HttpsAgent };
  readonly #service: ServiceState = { hasResponded: false };
  readonly #clients = new Map<Timeouts, S3Client>();
  readonly #timeouts: Timeouts;
  #settings: Settings;

  private constructor(
    name: string,
    settings: Settings,
    env: Environment,
    ca: string[] | undefined,
    timeouts: Timeouts,
  ) {
    this.name = name;
    this.#timeouts = timeouts;
    this.#settings = settings;
    this.#credentials = credentialsOf(env);
    const pool = { keepAlive: true, autoSelectFamilyAttemptTimeout: ADDRESS_MS };
    this.#agents = {
      httpAgent: new HttpAgent(pool),
      httpsAgent: new HttpsAgent({ ...pool, proxyEnv: env, ca }),
    };
  }

  /** @throws ConcordError `CONCORD_USAGE` if an environment variable is invalid. */
  static async open(name: string, env: Environment, timeouts = TIMEOUTS): Promise<Bucket> {
    // The SDK reads `process.env` whenever it renews credentials. `env` has the same values without line breaks.
    for (const [variable, value] of Object.entries(env))
      if (variable.startsWith("AWS_") && value !== undefined) process.env[variable] = value;
    return new Bucket(name, await settingsOf(name, env), env, await trustedCas(env), timeouts);
  }

  /** Returns the key that earlier releases wrote an object to, if the endpoint's host includes the bucket name. */
  formerKey(key: string): string | undefined {
    return this.#settings.hasBucketInHost ? `${this.name}/${key}` : undefined;
  }

  /** Rejects with a `BucketFailure`, which has advice and the response's `status`, if there was a response. */
  async send<Input extends ServiceInputTypes, Output extends ServiceOutputTypes>(
    command: Command<Input, Output>,
    timeouts = this.#timeouts,
  ): Promise<Output> {
    for (let corrections = 0; ; corrections += 1) {
      const settings = this.#settings;
      try {
        return await this.#client(timeouts).send(command);
      } catch (error) {
        const better = corrections < CORRECTIONS_MAX ? corrected(settings, error) : undefined;
        if (better === undefined) throw bucketFailure(error, this.name, settings, this.#credentials.source);
        // A concurrent request may already have corrected the settings.
        if (this.#settings === settings) this.#settings = better;
        this.#clients.clear();
      }
    }
  }

  #client(timeouts: Timeouts): S3Client {
    const known = this.#clients.get(timeouts);
    if (known !== undefined) return known;
    const client = new S3Client({
      ...addressing(this.#settings),
      credentials: this.#credentials.provider,
      requestHandler: new NodeHttpHandler({
        ...this.#agents,
        connectionTimeout: CONNECT_MS,
        socketTimeout: timeouts.silenceMs,
      }),
      retryStrategy: new Retries(timeouts.retryMs, this.#service),
      // Some services reject the newer checksums. All of them support the MD5 that uploads carry.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      expectContinueHeader: false,
    });
    this.#clients.set(timeouts, client);
    return client;
  }
}

/** The CAs of `AWS_CA_BUNDLE`, or else of the profile, in addition to the default ones. Undefined if there are none. */
async function trustedCas({ AWS_CA_BUNDLE: variable = "" }: Environment): Promise<string[] | undefined> {
  if (variable !== "") return withDefaultCas(variable, "AWS_CA_BUNDLE");
  const path = (await profileCaBundle()) ?? "";
  try {
    return path === "" ? undefined : withDefaultCas(path, "ca_bundle in the AWS profile");
  } catch (error) {
    // The endpoint may not need it, and a profile that is shared between machines must not stop their backups.
    process.emitWarning(`${(error as Error).message}. Only the default CAs are trusted`);
    return undefined;
  }
}

function withDefaultCas(path: string, setting: string): string[] {
  const name = `The file "${path}" (${setting})`;
  let content: Buffer;
  try {
    content = readFileSync(path);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new ConcordError("CONCORD_USAGE", `${name} cannot be read: ${reason}`, { cause });
  }
  return [...getCACertificates("default"), pemOf(readCertificates({ content, name, code: "CONCORD_USAGE" }))];
}

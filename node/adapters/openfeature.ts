import { ErrorCode, OpenFeatureEventEmitter, ProviderEvents } from "@openfeature/server-sdk";
import type { EvaluationContext, JsonValue, Provider, ResolutionDetails } from "@openfeature/server-sdk";
import { ConcordError } from "../../common/errors.ts";
import { pause } from "../../common/timers.ts";
import { optionsOf, textOf } from "../client/store/checks.ts";
import type { KeyValueStore, LiveMap, LiveStatus, Row } from "../client/store/index.ts";
import { type Flag, flagOf, variantOf } from "./flag.ts";

type Resolver<T> = (key: string, fallback: T, context: EvaluationContext) => Promise<ResolutionDetails<T>>;

/** A provider for OpenFeature's server SDK. It evaluates flags in memory, from a live map. */
export class ConcordProvider implements Provider {
  readonly metadata = { name: "concord" } as const;
  readonly runsOn = "server";
  readonly events: OpenFeatureEventEmitter = new OpenFeatureEventEmitter();
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  #stop = new AbortController();
  #flags: LiveMap<Flag | string> | Error = new Error("The provider is not initialized");

  /** Each key under `prefix`, by default `flags/`, is a flag. Closing the provider leaves the store open. */
  constructor(store: KeyValueStore, options?: { readonly prefix?: string | undefined }) {
    const { prefix = "flags/" } = optionsOf("ConcordProvider", options, { prefix: true });
    this.#store = store;
    this.#prefix = textOf("prefix", prefix) === "" || prefix.endsWith("/") ? prefix : `${prefix}/`;
  }

  /** Rejects if the flags cannot be loaded. The provider then keeps trying, and emits `Ready` when it succeeds. */
  async initialize(): Promise<void> {
    const { signal } = (this.#stop = new AbortController());
    await this.#load(signal);
    void this.#follow(signal);
    if (this.#flags instanceof Error) throw this.#flags;
  }

  onClose(): Promise<void> {
    this.#stop.abort();
    return Promise.resolve();
  }

  readonly resolveBooleanEvaluation: Resolver<boolean> = (...all) => Promise.resolve(this.#resolve("boolean", ...all));
  readonly resolveStringEvaluation: Resolver<string> = (...all) => Promise.resolve(this.#resolve("string", ...all));
  readonly resolveNumberEvaluation: Resolver<number> = (...all) => Promise.resolve(this.#resolve("number", ...all));
  resolveObjectEvaluation<T extends JsonValue>(...all: Parameters<Resolver<T>>): ReturnType<Resolver<T>> {
    return Promise.resolve(this.#resolve("object", ...all));
  }

  #resolve<T>(type: string, key: string, fallback: T, context: EvaluationContext): ResolutionDetails<T> {
    const failure = (errorCode: ErrorCode, problem: string): ResolutionDetails<T> => {
      const errorMessage = `The flag ${JSON.stringify(this.#prefix + key)} ${problem}`;
      return { value: fallback, reason: "ERROR", errorCode, errorMessage };
    };
    if (this.#flags instanceof Error) return failure(ErrorCode.GENERAL, `is not loaded: ${this.#flags.message}`);
    const flag = this.#flags.get(key);
    if (flag === undefined) return failure(ErrorCode.FLAG_NOT_FOUND, "does not exist");
    if (typeof flag === "string") return failure(ErrorCode.PARSE_ERROR, flag);
    const choice = variantOf(key, flag, context);
    const value = choice.variant === undefined ? fallback : structuredClone(flag.variants[choice.variant]);
    if (choice.variant !== undefined && typeof value !== type)
      return failure(ErrorCode.TYPE_MISMATCH, `has the type ${typeof value}, not ${type}`);
    return { value: value as T, ...choice, flagMetadata: { ...flag.flagMetadata } };
  }

  async #load(signal: AbortSignal): Promise<void> {
    const onStatus = (status: LiveStatus): void => {
      if (status === "reconnecting") this.events.emit(ProviderEvents.Stale);
      if (status === "connected") this.events.emit(ProviderEvents.Ready);
    };
    const loading = this.#store.live(this.#prefix, { relativeKeys: true, decode, onStatus, signal });
    const flags = await loading.catch((error: unknown) => error as Error);
    if (signal === this.#stop.signal) this.#flags = flags;
  }

  /** Reports changes, and reloads the flags each second after a failure, until the provider or store is closed. */
  async #follow(signal: AbortSignal): Promise<void> {
    for (;;) {
      if (!(this.#flags instanceof Error))
        try {
          for await (const { changes } of this.#flags.changes())
            this.events.emit(ProviderEvents.ConfigurationChanged, { flagsChanged: changes.map(({ key }) => key) });
          throw new ConcordError("CONCORD_STOPPED", "The store is closed");
        } catch (error) {
          if (signal.aborted) return;
          this.#flags = error as Error;
          this.events.emit(ProviderEvents.Error, { message: this.#flags.message });
        }
      if (ConcordError.is(this.#flags) && this.#flags.code === "CONCORD_STOPPED") return;
      if (!(await pause(1000, signal))) return;
      await this.#load(signal);
      if (!(this.#flags instanceof Error)) this.events.emit(ProviderEvents.Ready);
    }
  }
}

function decode(row: Row): Flag | string {
  try {
    return flagOf(row.json());
  } catch {
    return "is not JSON";
  }
}

import { createHash } from "node:crypto";
import { ErrorCode, OpenFeatureEventEmitter, ProviderEvents } from "@openfeature/server-sdk";
import type { EvaluationContext, FlagMetadata, JsonValue, Provider, ResolutionDetails } from "@openfeature/server-sdk";
import { ConcordError } from "../../common/errors.ts";
import { pause } from "../../common/timers.ts";
import { optionsOf, textOf } from "../client/store/checks.ts";
import type { KeyValueStore, LiveMap, LiveStatus, Row } from "../client/store/index.ts";

type Fields = Readonly<Record<string, unknown>>;
type Resolver<T> = (key: string, fallback: T, context: EvaluationContext) => Promise<ResolutionDetails<T>>;

/** docs/develop/libraries.md describes this format and its short forms. */
interface Flag {
  readonly variants: Fields;
  readonly defaultVariant?: string | null;
  readonly disabled?: boolean;
  readonly rules?: readonly { readonly variant: string; readonly when?: Fields; readonly rollout?: number }[];
  readonly flagMetadata?: FlagMetadata;
}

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

const isObject = (value: unknown): value is Fields => typeof value === "object" && !!value && !Array.isArray(value);
const isPercent = (value: unknown): boolean => typeof value === "number" && value >= 0 && value <= 100;

function decode(row: Row): Flag | string {
  try {
    return flagOf(row.json());
  } catch {
    return "is not JSON";
  }
}

/** Returns a stored flag in its full form, or the reason why it is invalid. */
function flagOf(value: unknown): Flag | string {
  if (!isObject(value)) return { variants: { value }, defaultVariant: "value" };
  const { enabled, rollout = 100, variants, defaultVariant = null, disabled = false, rules = [] } = value;
  if (variants === undefined && !("rules" in value)) {
    if (typeof enabled !== "boolean" || !isPercent(rollout)) return 'needs a boolean "enabled" and a valid "rollout"';
    const split = enabled ? [{ variant: "on", rollout: rollout as number }] : [];
    return { variants: { on: true, off: false }, defaultVariant: "off", rules: split };
  }
  if (!isObject(variants)) return 'needs an object "variants"';
  const isVariant = (name: unknown): boolean => typeof name === "string" && Object.hasOwn(variants, name);
  // A rule with a misspelled condition would apply to everyone, so unknown fields are rejected.
  const isRule = ({ variant, when = {}, rollout: percent = 100, ...others }: Fields): boolean =>
    isVariant(variant) && isObject(when) && isPercent(percent) && Object.keys(others).length === 0;
  if ("enabled" in value || "rollout" in value) return 'has "variants", so it must use "disabled" and "rules"';
  if (typeof disabled !== "boolean") return 'needs true or false in "disabled"';
  if (defaultVariant !== null && !isVariant(defaultVariant)) return 'needs the name of a variant in "defaultVariant"';
  const hasRules = Array.isArray(rules) && rules.every((rule) => isObject(rule) && isRule(rule));
  return hasRules ? (value as unknown as Flag) : 'needs "rules" with a "variant", and optionally "when" and "rollout"';
}

/** Selects the variant of the first rule that applies. A user keeps the percentile, so a rollout only adds users. */
function variantOf(name: string, flag: Flag, context: EvaluationContext): { variant?: string; reason: string } {
  const [{ disabled = false, rules = [], defaultVariant }, user] = [flag, context.targetingKey];
  if (disabled) return { reason: "DISABLED" };
  const percentile = (): number => createHash("sha256").update(`${name}/${user}`).digest().readUInt32BE() % 100;
  for (const { variant, when = {}, rollout = 100 } of rules) {
    if (!Object.entries(when).every(([attribute, values]) => [values].flat().includes(context[attribute]))) continue;
    if (rollout === 100) return { variant, reason: "TARGETING_MATCH" };
    if (user !== undefined && percentile() < rollout) return { variant, reason: "SPLIT" };
  }
  if (typeof defaultVariant !== "string") return { reason: "DEFAULT" };
  return { variant: defaultVariant, reason: rules.length === 0 ? "STATIC" : "DEFAULT" };
}

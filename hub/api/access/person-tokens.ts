import { type KeyObject, randomBytes } from "node:crypto";
import { decodeJwt, errors, type JWTPayload, jwtVerify, SignJWT } from "jose";
import { ConcordError } from "../../../common/errors.ts";
import type { Engine } from "../../history/engine.ts";
import { type PersonToken, type TokenRequest, TTL_SECONDS_MAX } from "../../history/model/access-schema.ts";
import type { Following } from "../../history/model/backend.ts";
import type { HistoryEvent } from "../../history/model/schema.ts";
import { type Caller, personKey, PERSON_VERBS, type PersonVerb } from "./caller.ts";
import type { Issuers, Provider } from "./issuers.ts";

const OWN_ISSUER = "concord-hub";
/** Hubs of 0.6.0 put this critical JWT header into tokens with `conversations`, which are valid until they expire. */
const LIMITED = { limited: true };
export const TTL_SECONDS = 3600;
const PROVIDER_CLOCK_TOLERANCE_SECONDS = 5;

/** Rejects if the token's person has been erased since it was issued, or their tokens have been revoked. */
type ErasureCheck = (isExact: boolean) => Promise<void>;

/** Issues and verifies the JWTs of people. */
export class PersonTokens {
  readonly #revocations: Engine["revocations"];
  readonly #checks = new WeakMap<Caller, ErasureCheck>();
  readonly #key: KeyObject;
  readonly #issuers: Issuers;

  constructor(key: KeyObject, revocations: Engine["revocations"], issuers: Issuers) {
    this.#revocations = revocations;
    this.#key = key;
    this.#issuers = issuers;
  }

  async issue(
    person: string,
    verbs: readonly PersonVerb[],
    { conversations, ttlSeconds = TTL_SECONDS }: TokenRequest,
  ): Promise<PersonToken & { id: string }> {
    const id = randomBytes(6).toString("hex");
    const exp = Math.ceil(Date.now() / 1000) + ttlSeconds;
    // The token records the last erasure and revocation instead of an issue time, so that neither depends on clocks.
    const [erased, revoked] = await Promise.all([
      this.#revocations.lastErasureOf(person)(true),
      this.#revocations.lastRevocationOf(person)(true),
    ]);
    // The holder is recorded only if the person has aliases. Otherwise a later owner of the name looks the same.
    const known = await this.#revocations.holderOf(person);
    const holder = known?.[1] === undefined ? undefined : known;
    const claims = { iss: OWN_ISSUER, sub: person, verbs, conversations, exp, jti: id, erased, revoked, holder };
    const token = await new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(this.#key);
    return { id, token, expiresAt: new Date(1000 * exp).toISOString() };
  }

  /** Returns the caller of a person's token, or undefined for another kind. It rejects an invalid person's token. */
  async verify(token: string): Promise<Caller | undefined> {
    const { iss, aud } = unverifiedClaims(token);
    const requiredClaims = ["sub", "exp"];
    try {
      if (iss === OWN_ISSUER) {
        const { payload } = await jwtVerify(token, this.#key, { algorithms: ["HS256"], crit: LIMITED, requiredClaims });
        return await this.#checked(callerOf(payload, payload.jti), payload, payload["erased"], payload["revoked"] ?? 0);
      }
      const provider = this.#issuers.find(iss);
      // The same provider may also issue access tokens for applications. Those have another audience.
      if (provider === undefined || ![aud].flat().includes(provider.audience)) return undefined;
      const { url: issuer, audience } = provider;
      const options = { issuer, audience, requiredClaims, clockTolerance: PROVIDER_CLOCK_TOLERANCE_SECONDS };
      const { payload } = await jwtVerify(token, provider.keys, options);
      if (payload.iat !== undefined) this.#revocations.noteIssued(1000 * payload.iat);
      const sub = typeof payload.sub === "string" ? provider.personOf(payload.sub) : undefined;
      return await this.#checked(
        callerOf({ ...payload, sub, verbs: verbsIn(payload, provider) } as JWTPayload),
        payload,
      );
    } catch (error) {
      if (ConcordError.is(error)) throw error;
      const reason = error instanceof errors.JWTExpired ? "has expired" : `is invalid (${(error as Error).message})`;
      throw new ConcordError("CONCORD_TOKEN_INVALID", `The person's token ${reason}. Request a new one`);
    }
  }

  /** Ends a person's own subscription after their erasure event, because later events belong to a new history. */
  untilErased(caller: Caller, following: Following): Following {
    const check = this.#checks.get(caller);
    if (check === undefined) return following;
    const events = following[Symbol.asyncIterator]();
    let isAfterErasure = false;
    const end = async (): Promise<IteratorResult<HistoryEvent>> =>
      (await events.return?.()) ?? { done: true, value: undefined };
    const next = async (): Promise<IteratorResult<HistoryEvent>> => {
      try {
        if (isAfterErasure) await check(true);
        const result = await events.next();
        isAfterErasure = result.done !== true && result.value.type === "person.erased";
        if (result.done !== true && !isAfterErasure) await check(false);
        return result;
      } catch (error) {
        await end();
        throw error;
      }
    };
    return { started: following.started, [Symbol.asyncIterator]: () => ({ next, return: end }) };
  }

  /**
   * @param knownErasure - the last erasure that the hub knew when it issued the token
   * @param knownRevocation - the same for the last revocation of the person's tokens
   */
  async #checked(
    caller: Caller,
    { iat, exp = 0, holder }: JWTPayload,
    knownErasure?: unknown,
    knownRevocation?: unknown,
  ): Promise<Caller> {
    const { person = "" } = caller;
    const endings = [
      [this.#revocations.lastErasureOf(person), knownErasure],
      [this.#revocations.lastRevocationOf(person), knownRevocation],
    ] as const;
    // A provider's token without `iat` is assumed to have had the longest lifetime that the hub issues.
    const issuedMs = iat === undefined ? Math.min(Date.now(), 1000 * (exp - TTL_SECONDS_MAX)) : 1000 * iat;
    const isRevokedBy = (timeMs: number, known: unknown): boolean =>
      timeMs > 0 && (known === undefined ? issuedMs <= timeMs : known !== timeMs);
    const check: ErasureCheck = async (isExact) => {
      for (const [last, known] of endings)
        if ((isExact || isRevokedBy(await last(false), known)) && isRevokedBy(await last(true), known))
          throw revokedError();
      // Retention does not revoke tokens, but a later history under this name may belong to the number's next owner.
      if (knownErasure === undefined || !Array.isArray(holder)) return;
      if ((await this.#revocations.holderOf(person))?.some((hash) => holder.includes(hash)) === false)
        throw revokedError();
    };
    await check(false);
    if (knownErasure === undefined && (await this.#revocations.mayHaveChangedOwner(person, issuedMs)))
      throw revokedError();
    if (knownRevocation === undefined && (await this.#revocations.mayHaveBeenRevoked(issuedMs))) throw revokedError();
    this.#checks.set(caller, check);
    return caller;
  }
}

const revokedError = (): ConcordError =>
  new ConcordError(
    "CONCORD_TOKEN_INVALID",
    "The person's token is from before an erasure or a revocation. Request a new one",
  );

function unverifiedClaims(token: string): JWTPayload {
  if (!token.startsWith("eyJ")) return {};
  try {
    return decodeJwt(token);
  } catch {
    return {};
  }
}

/** Returns whether a token says that it has `post` or `conversations`. It may still be invalid. */
export function claimsLimits(token: string): boolean {
  const { verbs, conversations } = unverifiedClaims(token);
  return conversations !== undefined || (Array.isArray(verbs) && verbs.includes("post"));
}

const isListOfNames = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((name) => typeof name === "string");

/** Reads a provider's claim, which is a list or, like `scope`, a text. */
function verbsIn(payload: JWTPayload, { verbsClaim = "verbs", verbs: otherwise }: Provider): unknown {
  const claim = Object.hasOwn(payload, verbsClaim) ? payload[verbsClaim] : undefined;
  const words = typeof claim === "string" ? claim.split(/[\s,]+/) : claim;
  // Another claim also has words that are not about the hub, such as `openid`.
  const isSilent = verbsClaim !== "verbs" && Array.isArray(words) && !PERSON_VERBS.some((verb) => words.includes(verb));
  return words === undefined || isSilent ? otherwise : words;
}

function callerOf({ sub: person, exp = 0, verbs = ["read"], conversations }: JWTPayload, tokenId?: string): Caller {
  if (typeof person !== "string" || !Array.isArray(verbs))
    throw new Error("sub must be a string, and verbs an array or a text");
  if (conversations !== undefined && !isListOfNames(conversations))
    throw new Error("conversations must be an array of strings");
  return {
    person,
    tokenId,
    expiresAtMs: 1000 * exp,
    verbs: PERSON_VERBS.filter((verb) => verbs.includes(verb)),
    conversations,
    may: (verb, key) => key === personKey(person) && verbs.includes(verb),
  };
}

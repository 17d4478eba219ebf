import type { IssuerRequest } from "../../contract/issuers.ts";
import { type Actor, type Issuer, issuerOf } from "../../machine/access/objects.ts";
import type { AccessView } from "../../machine/access/table.ts";
import { type JwtClaims, type JwtFlaw, JwtVerifier, parseJwt } from "../../security/jwt.ts";
import { keysToStore } from "../../security/jwt-keys.ts";
import { BoundedMap } from "./bounded-map.ts";

const VERIFIED_MAX = 10_000;
const FORGED_MAX = 1_000;

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` */
export function newIssuer(name: string, request: IssuerRequest): Issuer {
  const keys = keysToStore(request.keys, request.algorithms);
  return { kind: "issuer", name, definition: JSON.stringify({ ...request, keys }) };
}

export function definitionOf({ definition }: Issuer): IssuerRequest {
  return JSON.parse(definition) as IssuerRequest;
}

/** Finds the user of a JWT. */
export class Issuers {
  /** Saves the signature check until an issuer changes. Times and users are looked up for every request. */
  readonly #verified = new BoundedMap<string, JwtClaims | JwtFlaw>(VERIFIED_MAX);
  /** A request is judged several times before it is refused. Apart, so that strangers push no valid token out. */
  readonly #forged = new BoundedMap<string, true>(FORGED_MAX);
  #verifiers = new Map<Issuer, JwtVerifier>();
  #seen: { readonly access: AccessView; readonly epoch: number } | undefined;

  /** Undefined unless the text is a JWT that one of the issuers has signed. */
  prove(text: string, access: AccessView, nowMs: number): { actor: Actor; expiresMs: number } | JwtFlaw | undefined {
    this.#follow(access);
    const claims = this.#verified.get(text) ?? this.#verify(text);
    if (claims === undefined || "flaw" in claims) return claims;
    const { subjects, validFromMs, expiresMs } = claims;
    if (nowMs >= expiresMs) return { flaw: `The JWT expired at ${new Date(expiresMs).toISOString()}` };
    if (nowMs < validFromMs) return { flaw: "The JWT is not valid yet, by the clock of this member" };
    let actor: Extract<Actor, { kind: "subject" }> | undefined;
    for (const subject of subjects) {
      const user = access.holderOf(subject);
      if (user === undefined) continue;
      actor ??= { kind: "subject", user, subject, issuerEpoch: access.get("issuer", issuerOf(subject))?.epoch ?? 0 };
      if (actor.user !== user)
        return { flaw: `The subjects ${actor.subject} and ${subject} belong to different users` };
    }
    if (actor !== undefined) return { actor, expiresMs };
    return {
      flaw: `No user has the subject ${JSON.stringify(subjects[0])}${subjects.length > 1 ? " or the others" : ""}`,
    };
  }

  #follow(access: AccessView): void {
    if (this.#seen?.access === access && this.#seen.epoch === access.epoch) return;
    this.#seen = { access, epoch: access.epoch };
    const issuers = access.all("issuer");
    const known = this.#verifiers;
    if (issuers.length === known.size && issuers.every((issuer) => known.has(issuer))) return;
    this.#verifiers = new Map(issuers.map((each) => [each, known.get(each) ?? new JwtVerifier(definitionOf(each))]));
    this.#verified.clear();
    this.#forged.clear();
  }

  /** Several issuers may have one URL, to read different claims. The token then has the subjects of all of them. */
  #verify(text: string): JwtClaims | JwtFlaw | undefined {
    const jwt = this.#verifiers.size === 0 || this.#forged.has(text) ? undefined : parseJwt(text);
    if (jwt === undefined) return undefined;
    let found: JwtClaims | JwtFlaw | undefined;
    const subjects: string[] = [];
    for (const [{ name }, verifier] of this.#verifiers) {
      const claims = verifier.verify(jwt);
      found ??= claims;
      if (claims === undefined || "flaw" in claims) continue;
      subjects.push(...claims.subjects.map((subject) => `${name}:${subject}`));
      found = { ...claims, subjects };
    }
    if (found === undefined) this.#forged.set(text, true);
    else this.#verified.set(text, found);
    return found;
  }
}

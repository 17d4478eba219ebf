import { type Actor, MEMBER, type User } from "../../machine/access/objects.ts";
import type { AccessView } from "../../machine/access/table.ts";
import type { NodeApi, RequestOptions } from "../../runtime/node-api.ts";
import { digestOf, type TokenDigest } from "../../security/api-token.ts";
import { type LoginClaims, LoginSigner, readLoginToken } from "../../security/login-token.ts";
import type { Principal } from "../principal.ts";
import { BoundedMap } from "./bounded-map.ts";
import { userOfCertificate } from "./certificates.ts";
import { Issuers } from "./issuers.ts";
import { limitedRoleOf } from "./without-users.ts";

const LOGIN_MS = 12 * 3_600_000;
const VERIFIED_MAX = 10_000;

/** Turns what a client presents into an actor, and issues login tokens. */
export class Credentials {
  readonly #node: NodeApi;
  /** Saves the hash or the signature check. Whether a token is still valid is looked up for every request. */
  readonly #verified = new BoundedMap<string, TokenDigest | LoginClaims>(VERIFIED_MAX);
  readonly #issuers = new Issuers();
  /** Made at the first login: most members never see one. */
  #signer: LoginSigner | undefined;
  #publishing: Promise<unknown> | undefined;

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /** A token takes precedence over a certificate, also when it is invalid. */
  actorOf(principal: Principal, access: AccessView, nowMs: number): Actor | undefined {
    if (principal.token !== undefined) return this.actorOfToken(principal.token, access, principal.sinceMs ?? nowMs);
    if (principal.kind === "admin") return MEMBER;
    if (principal.kind === "anonymous" || limitedRoleOf(principal) !== undefined) return undefined;
    return { kind: "certificate", user: userOfCertificate(access, principal.name) };
  }

  /** @param sinceMs - when the request began: a long one outlives its login */
  actorOfToken(text: string, access: AccessView, sinceMs: number): Actor | undefined {
    const known = this.#verified.get(text);
    const proof = known ?? digestOf(text) ?? readLoginToken(text, (signer) => this.#trusts(signer, access));
    if (proof === undefined) return this.#byJwt(text, access).actor;
    // Comparing hashes needs no constant time: a part of the hash tells nothing about the secret.
    const holds =
      "hash" in proof
        ? access.get("token", proof.id)?.hash === proof.hash
        : proof.expiresMs > sinceMs && this.#trusts(proof, access);
    if (!holds) return undefined;
    if (known === undefined) this.#verified.set(text, proof);
    return "hash" in proof
      ? { kind: "token", id: proof.id }
      : { kind: "login", user: proof.user, loginId: proof.loginId };
  }

  /** When requests that are open end with their token, unix ms; 0 = never. */
  expiryOf(actor: Actor | undefined, token: string, access: AccessView): number {
    if (actor?.kind === "subject") return this.#byJwt(token, access).expiresMs ?? Date.now();
    return actor?.kind === "token" ? (access.get("token", actor.id)?.expiresMs ?? 0) : 0;
  }

  /** Why a JWT proves nobody. Only the owner of a valid signature is told. */
  flawOf({ token }: Principal, access: AccessView): string | undefined {
    return token === undefined ? undefined : this.#byJwt(token, access).flaw;
  }

  /** Signing in needs no majority. Without one the token is valid at this member only, until a later login publishes the key. */
  async issue({ name: user, loginId }: User, options?: RequestOptions): Promise<{ token: string; expiresMs: number }> {
    const signer = (this.#signer ??= new LoginSigner());
    const { publicKey } = signer;
    const { memberId: member, leaderId } = this.#node.header();
    if (this.#node.accessState()?.access.get("loginKeys", member)?.keys[0] !== publicKey) {
      this.#publishing ??= Promise.allSettled([
        this.#node.propose({ type: "loginKey", member, publicKey }, { timeoutMs: options?.timeoutMs, actor: MEMBER }),
      ]).finally(() => (this.#publishing = undefined));
      if (leaderId !== "") await this.#publishing;
    }
    const expiresMs = Date.now() + LOGIN_MS;
    return { token: signer.sign({ member, user, loginId, expiresMs }), expiresMs };
  }

  #byJwt(text: string, access: AccessView): { actor?: Actor; expiresMs?: number; flaw?: string } {
    return this.#issuers.prove(text, access, Date.now()) ?? {};
  }

  #trusts({ member, publicKey }: Pick<LoginClaims, "member" | "publicKey">, access: AccessView): boolean {
    return publicKey === this.#signer?.publicKey || access.get("loginKeys", member)?.keys.includes(publicKey) === true;
  }
}

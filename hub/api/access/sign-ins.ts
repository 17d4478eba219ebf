import { createHmac, type KeyObject, timingSafeEqual } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import { FairQueue } from "../../../common/fair-queue.ts";
import { pause } from "../../../common/timers.ts";
import type { Hubs } from "../../cluster/hubs.ts";
import type { Session, SignInRequest } from "../../history/model/access-schema.ts";
import type { Audit } from "./audit.ts";
import { networkOf } from "./client-address.ts";
import { Rate } from "./rates.ts";
import type { Users } from "./users.ts";

export const ATTEMPTS_PER_MINUTE = 10;
/** The minimum duration of an attempt from an unknown device. These run one at a time, which limits their CPU use. */
const TURN_MS = 100;
const WAITING_MAX = 500;
const DEVICE_MS = 30 * 86_400_000;

/**
 * Limits and audits the sign-ins of agents. The store checks the passwords and issues the tokens. Its own backoff would
 * let anyone lock an agent out, because all clients reach it from the hub's address. For the same reason, the limits
 * here apply to networks and known devices, and never to a name.
 */
export class SignIns {
  readonly #users: Users;
  readonly #audit: Audit;
  readonly #key: KeyObject;
  readonly #rate: Rate;
  readonly #unknownDevices = new FairQueue(1);

  constructor(users: Users, audit: Audit, key: KeyObject, hubs: Hubs | undefined) {
    this.#users = users;
    this.#audit = audit;
    this.#key = key;
    this.#rate = new Rate("sign-in attempts", ATTEMPTS_PER_MINUTE, hubs);
  }

  async signIn({ name, password, device: given = "" }: SignInRequest, from = ""): Promise<Session> {
    const action = { operation: "signIn", from };
    const isKnown = this.#isDevice(name, given);
    const network = networkOf(from);
    let user = name;
    const logIn = (): ReturnType<Users["logIn"]> =>
      this.#users.logIn(name, password).catch((error: unknown) => {
        // A phone's keyboard starts with a capital letter, and adds a space after a suggestion.
        user = name.trim().toLowerCase();
        if (user === name || !ConcordError.is(error) || error.code !== "CONCORD_LOGIN_FAILED") throw error;
        return this.#users.logIn(user, password);
      });
    try {
      // An agent's known devices share their own limit. An old device could exhaust it, so attempts beyond it fall back
      // to the network's limit.
      const [own] = isKnown ? await Promise.allSettled([this.#rate.count(`agent ${name}`)]) : [];
      const isCounted = own?.status === "fulfilled";
      if (!isCounted) await this.#rate.count(network);
      const { token, expiresAt } = await (isCounted ? logIn() : this.#inTurn(network, logIn));
      this.#audit.record({ ...action, caller: { user } });
      return { token, expiresAt, device: this.#deviceOf(name, Date.now() + DEVICE_MS) };
    } catch (error) {
      // An unknown name may be a password that was typed into the wrong field.
      if (ConcordError.is(error)) this.#audit.denied({ ...action, caller: isKnown ? { user: name } : {} }, error);
      throw error;
    }
  }

  /** Ends all sessions of the agent who has this token. Any other token stays valid. */
  async signOut(token = "", from?: string): Promise<void> {
    const caller = await this.#users.logOut(token);
    if (caller !== undefined) this.#audit.record({ operation: "signOut", from, caller });
  }

  #deviceOf(name: string, expiresMs: number): string {
    return `${expiresMs}.${createHmac("sha256", this.#key).update(`${expiresMs} ${name}`).digest("hex")}`;
  }

  #isDevice(name: string, given: string): boolean {
    const expiresMs = Number(/^([1-9]\d{12})\.[\da-f]{64}$/.exec(given)?.[1]);
    return expiresMs > Date.now() && timingSafeEqual(Buffer.from(given), Buffer.from(this.#deviceOf(name, expiresMs)));
  }

  #inTurn<Result>(flow: string, work: () => Promise<Result>): Promise<Result> {
    if (this.#unknownDevices.waiting >= WAITING_MAX)
      throw new ConcordError("CONCORD_TOO_MANY_LOGINS", "Too many sign-ins are waiting. Retry later");
    return this.#unknownDevices.run(() => {
      const turn = pause(TURN_MS);
      return work().finally(() => turn);
    }, flow);
  }
}

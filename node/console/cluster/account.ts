/** Which cluster this is, and who looks at it. */
import { batch, effect, signal } from "@preact/signals";
import { isAuthenticationFailure } from "../../client/rejections.ts";
import { pause } from "../../client/store/timers.ts";
import type { Caller, LoginAnswer } from "../../contract/access.ts";
import type { About, ConsoleFeature } from "../../contract/console.ts";
import { ConcordError } from "../../contract/errors.ts";
import { clearDrafts } from "../drafts.ts";
import { call, failureOf } from "./api.ts";
import { permissionsVersion, rejections } from "./connection.ts";
import { requestFromOtherTabs, listenToOtherTabs, offerToken, setToken, signOutOtherTabs, token } from "./token.ts";

const RETRY_MS = 2000;
/** Members of release 0.1.0 know no users, and do not say who may administer them. */
const BEFORE_USERS: Caller = {
  auth: "off",
  roles: [],
  permissions: [],
  capabilities: [],
  withoutAuth: { keys: true, capabilities: [] },
};

export const about = signal<About | undefined>(undefined);
/** Undefined until somebody has signed in. It stays when the token ends, and so does the page behind the dialog. */
export const me = signal<Caller | undefined>(undefined);
export const mustSignIn = signal(false);
/** Why the page cannot begin. */
export const startFailure = signal<ConcordError | undefined>(undefined);

me.subscribe(() => (permissionsVersion.value = permissionsVersion.peek() + 1));
effect(() => {
  if (rejections.value > 0) fetchIdentity().catch(() => undefined);
});

export const offers = (feature: ConsoleFeature): boolean => about.value?.features.includes(feature) === true;

/** Without a majority a member cannot be sure that a credential is wrong. One that it knows is right needs none. */
const isUnproven = ({ code }: ConcordError): boolean => isAuthenticationFailure(code) || code === "CONCORD_NO_LEADER";

export async function begin(): Promise<void> {
  listenToOtherTabs({
    offered(secret) {
      if (mustSignIn.value) adopt(secret).catch(() => undefined);
    },
    signedOut: forget,
  });
  for (;;) {
    try {
      [about.value] = await Promise.all([call<About>("GET", "console/about.json"), fetchIdentity()]);
      startFailure.value = undefined;
      return;
    } catch (error) {
      startFailure.value = failureOf(error);
      await pause(RETRY_MS);
    }
  }
}

/** Learns of changed permissions, and of a token that has ended. @throws ConcordError if the member does not say. */
export async function fetchIdentity(): Promise<void> {
  const requested = token.peek();
  try {
    const caller = await call<Caller>("GET", "api/v1/me").catch((error: unknown) => {
      if (failureOf(error).code === "CONCORD_NOT_FOUND") return BEFORE_USERS;
      throw error;
    });
    if (requested !== token.peek()) return;
    if (JSON.stringify(caller) !== JSON.stringify(me.peek())) me.value = caller;
    mustSignIn.value = false;
  } catch (error) {
    if (!isUnproven(failureOf(error))) throw error;
    if (requested !== token.peek() || mustSignIn.peek()) return;
    mustSignIn.value = true;
    requestFromOtherTabs();
  }
}

export async function signInWithPassword(name: string, password: string): Promise<void> {
  const response = await call<LoginAnswer>("POST", "api/v1/login", { body: { name, password }, token: "" });
  await signInWithToken(response.token);
}

export async function signInWithToken(secret: string): Promise<void> {
  // `fetch` would refuse anything else as a header, with an error that looks like a lost connection.
  if (!/^[!-~]+$/.test(secret)) throw new ConcordError("CONCORD_TOKEN_INVALID");
  await adopt(secret);
  offerToken(secret);
}

async function adopt(secret: string): Promise<void> {
  const caller = await call<Caller>("GET", "api/v1/me", { token: secret });
  batch(() => {
    setToken(secret);
    me.value = caller;
    mustSignIn.value = false;
  });
}

/** In all tabs. The token itself stays valid until it ends. */
export function signOut(): void {
  signOutOtherTabs();
  forget();
}

/** Loading the page again leaves nothing in memory for the next person. */
function forget(): void {
  setToken(undefined);
  clearDrafts();
  location.reload();
}

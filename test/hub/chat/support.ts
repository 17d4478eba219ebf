import { afterAll, beforeAll } from "vitest";
import { connect, type Hub, type TokenRequest } from "../../../hub/client/index.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { CONNECTS } from "../client/clients.ts";

export const DENIED = { code: "CONCORD_PERMISSION_DENIED" };

/** Runs a hub for the tests of a file. */
export function useHub() {
  const shared = {
    server: undefined as unknown as TestHub,
    root: undefined as unknown as Hub,
    /** Connects with a person's token until the test ends. */
    as: async (person: string, verbs: TokenRequest["verbs"] = ["read", "post"], more: TokenRequest = {}) =>
      CONNECTS.node({ url: shared.server.url, token: await shared.server.personToken(person, { verbs, ...more }) }),
    /** Returns a person's texts, oldest first. */
    texts: async (person: string) => (await shared.root.list(person)).items.map(({ text }) => text).reverse(),
  };
  beforeAll(async () => {
    shared.server = await startTestHub();
    shared.root = await connect({ url: shared.server.url, token: shared.server.token });
  });
  afterAll(async () => {
    await shared.root.close();
    await shared.server.close();
  });
  return shared;
}

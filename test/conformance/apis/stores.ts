import { beforeAll } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { Concord, type KeyValueStore } from "../../../node/index.ts";
import { openServer } from "./member.ts";

/** The ways in which a program reaches the library's methods. */
export const STORE_APIS = ["embedded", "session", "rest"] as const;

/** Opens one store for all tests of the enclosing suite, and passes it to `use`. */
export function storeForAll(api: (typeof STORE_APIS)[number], use: (store: KeyValueStore) => void): void {
  beforeAll(async () => {
    const server = api === "embedded" ? undefined : await openServer();
    const store =
      server === undefined
        ? await Concord.open({ memory: true, autoCompaction: { mode: "off" } })
        : await connect({ endpoints: [server.url], transport: api === "rest" ? api : "session", timeoutMs: 60_000 });
    use(store);
    return async () => {
      await store.close();
      await server?.close();
    };
  });
}

import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";
import { startTestServer, type TestServer } from "./test-server.ts";

type Options = Parameters<typeof startTestServer>[0];

/** Starts a server before each test of the enclosing suite, and closes it after the suite's own hooks have run. */
export const serverForEach = (options?: Options): TestServer => fixture(beforeEach, afterEach, options);

/** Starts one server for all tests of the enclosing suite. */
export const serverForAll = (options?: Options): TestServer => fixture(beforeAll, afterAll, options);

type Hook = (run: () => Promise<void>) => void;

function fixture(before: Hook, after: Hook, options: Options): TestServer {
  // The object is filled in by the hook, so that a test file can keep it in a constant.
  const server = {} as TestServer;
  before(async () => void Object.assign(server, await startTestServer(options)));
  after(() => server.close());
  return server;
}

import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";
import { RestTester } from "./rest-tester.ts";
import { etcdClient, type EtcdTestClient, startTestServer, type TestServer } from "./test-server.ts";

type Options = Parameters<typeof startTestServer>[0];

/** Starts a server before each test of the enclosing suite, and closes it after the suite's own hooks have run. */
export const serverForEach = (options?: Options): TestServer => fixture(beforeEach, afterEach, options);

/** Starts one server for all tests of the enclosing suite. */
export const serverForAll = (options?: Options): TestServer => fixture(beforeAll, afterAll, options);

/** Connects a REST client to the server before each test. */
export const restForEach = (server: TestServer): RestTester => clientForEach(() => new RestTester(server.url));

/** Connects a gRPC client to the server before each test. */
export const etcdForEach = (server: TestServer): EtcdTestClient =>
  clientForEach(() => etcdClient(`127.0.0.1:${server.port}`));

function clientForEach<Client extends { close(): unknown }>(connect: () => Client): Client {
  // The object inherits from the current client, so that a test file can keep it in a constant.
  const client = {} as Client;
  beforeEach(() => void Object.setPrototypeOf(client, connect()));
  afterEach(() => client.close());
  return client;
}

type Hook = (run: () => Promise<void>) => void;

function fixture(before: Hook, after: Hook, options: Options): TestServer {
  // The object is filled in by the hook, so that a test file can keep it in a constant.
  const server = {} as TestServer;
  before(async () => void Object.assign(server, await startTestServer(options)));
  after(() => server.close());
  return server;
}

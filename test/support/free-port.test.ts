import { once } from "node:events";
import { createServer } from "node:net";
import { expect, test } from "vitest";
import { freePort, reservePort } from "./free-port.ts";

test("a port stays reserved while nothing listens on it, and a server can use it", async () => {
  const port = await freePort();
  expect(await reservePort(port)).toBe(false);
  await using server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  expect(server.address()).toMatchObject({ port });
});

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, test } from "vitest";
import { Network } from "./network.ts";

test.runIf(process.platform === "linux")("a cut holds the bytes between two sides until it heals", async () => {
  await using servers = new AsyncDisposableStack();
  await using network = new Network();
  const [self, other] = [{ pid: process.pid }, { pid: undefined }];
  const open = async (host: typeof self | typeof other) => {
    const server = servers.use(createServer((socket) => socket.on("error", () => undefined).pipe(socket)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const port = await network.expose((server.address() as AddressInfo).port, () => host);
    return connect(port, "127.0.0.1").setEncoding("utf8");
  };
  const echo = async (socket: Awaited<ReturnType<typeof open>>) => {
    socket.write("ping");
    expect(await once(socket, "data")).toEqual(["ping"]);
  };
  const [inside, before] = [await open(self), await open(other)];
  await echo(before);

  await network.cut([self]);
  const during = await open(other);
  let crossed = 0;
  const held = [before, during].map((socket) => echo(socket).then(() => crossed++));
  for (let round = 0; round < 20; round++) await echo(inside);
  expect(crossed).toBe(0);
  await network.heal();
  await Promise.all(held);
  for (const socket of [inside, before, during]) socket.destroy();
});

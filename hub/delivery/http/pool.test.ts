import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import type { HttpRequest } from "../../connectors/connector.ts";
import { type CallContext, HttpClient } from "./http-client.ts";

const ok = (body: string, fields = "") => `HTTP/1.1 200 OK\r\n${fields}Content-Length: ${body.length}\r\n\r\n${body}`;

/** Starts a server that responds as soon as a request begins, and a client for it. */
async function serve(respond: (socket: Socket) => unknown = (socket) => socket.write(ok("right"))) {
  const [sockets, requests]: [Socket[], string[]] = [[], []];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => undefined));
    socket.on("data", (bytes) => {
      const text = bytes.toString("latin1");
      if (!text.startsWith("POST ")) return;
      requests.push(text);
      respond(socket);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new HttpClient({ isOnLoopback: true });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const post = async (more: Partial<HttpRequest> = {}, context: CallContext = {}) =>
    (await client.request({ method: "POST", url, ...more }, context)).text;
  const upload = (bytes: number, content: AsyncIterable<Uint8Array>) =>
    post(
      { form: { file: { fileId: "f", name: "a", type: "a/b" } } },
      { openFile: (id) => Promise.resolve({ id, name: "", type: "", bytes, content }) },
    );
  return { client, post, upload, sockets, requests };
}

function advanceClock(ms: number): void {
  const nowMs = performance.now();
  const clock = vi.spyOn(performance, "now").mockReturnValue(nowMs + ms);
  onTestFinished(() => clock.mockRestore());
}

test("bytes on an idle connection never become the response to the next request", async () => {
  const { post, sockets } = await serve();
  await post();
  sockets[0]!.write(ok("wrong"));
  expect([await post(), sockets.length]).toEqual(["right", 2]);
});

test.each([
  ["", 3000, 1],
  ["", 4500, 2],
  ["Keep-Alive: timeout=60, max=5\r\n", 57_000, 1],
  ["Keep-Alive: timeout=60, max=5\r\n", 59_000, 2],
  ["Connection: close\r\n", 0, 2],
])("with %j and a pause of %i ms, two requests use %i connections", async (fields, pauseMs, connections) => {
  const { post, sockets } = await serve((socket) => socket.write(ok("", fields)));
  advanceClock(0);
  await post();
  advanceClock(pauseMs);
  await post();
  expect(sockets).toHaveLength(connections);
});

test("an expired connection is closed without another request", async () => {
  const { post, sockets } = await serve();
  await post();
  advanceClock(5000);
  expect(await once(sockets[0]!, "close")).toEqual([false]);
});

test("a request can ask to close its connection, and its header and body keep their encodings", async () => {
  const { post, sockets, requests } = await serve();
  await post({ headers: { Connection: "close", "X-Name": "é" }, body: "é" });
  await post();
  expect(requests[0]).toContain("x-name: \xe9\r\ncontent-length: 2\r\n\r\n\xc3\xa9");
  expect(sockets).toHaveLength(2);
});

test.each([{ "a\r\nb": "c" }, { a: "b\r\nc: d" }, { a: "\u010d\u010a" }, { "Transfer-Encoding": "chunked" }])(
  "the headers %j are rejected before a connection is opened",
  async (headers) => {
    const { post, sockets } = await serve();
    await expect(post({ headers })).rejects.toThrow("was not sent the request");
    expect(sockets).toEqual([]);
  },
);

test("the end of a connection completes only a body without a length, and no request is repeated", async () => {
  const responses = ["HTTP/1.0 200 OK\r\n\r\nall", ok("all").slice(0, -1), "", "SECRET\r\n"];
  const { post, requests } = await serve((socket) => socket.end(responses.shift()!));
  expect(await post()).toBe("all");
  await expect(post()).rejects.toThrow("the connection was closed");
  await expect(post()).rejects.toThrow("the connection was closed");
  await expect(post()).rejects.toThrow(/^[\d.:]+ sent an invalid response: it has no status line. Check the URL$/);
  expect(requests).toHaveLength(4);
});

test("a response during an upload ends the upload and its connection", async () => {
  const { post, upload, sockets } = await serve();
  const content = new Readable({ read: () => content.push(Buffer.alloc(65_536)) });
  expect(await upload(2 ** 40, content)).toBe("right");
  await expect.poll(() => content.destroyed).toBe(true);
  expect([await post(), sockets.length]).toEqual(["right", 2]);
});

test.each([999, 1001])("an upload fails if its file has %i of 1,000 bytes", async (bytes) => {
  const { upload } = await serve(() => undefined);
  await expect(upload(1000, Readable.from([Buffer.alloc(bytes)]))).rejects.toThrow("the connection was closed");
});

test("nothing is written once the claim is lost", async () => {
  const { post, requests } = await serve();
  await post();
  const claim = { isValid: true };
  const late = post({}, { claim });
  claim.isValid = false;
  await expect(late).rejects.toThrow("another hub has taken over");
  await post();
  expect(requests).toHaveLength(2);
});

test("closing the client fails running and later requests", async () => {
  const { client, post, requests } = await serve(() => client.close());
  await expect(post()).rejects.toThrow("the connection was closed");
  await expect(post()).rejects.toThrow("the connection was closed");
  expect(requests).toHaveLength(1);
});

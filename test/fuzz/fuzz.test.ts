import { connect } from "node:net";
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { describe, expect, test } from "vitest";
import { Prng } from "../support/prng.ts";
import { RestTester } from "../support/rest-tester.ts";
import { serverForAll } from "../support/server-fixture.ts";
import { fuzz, type FuzzJob, type FuzzReport } from "./fuzzer.ts";
import { mutate } from "./mutator.ts";
import { TARGETS } from "./targets.ts";
import { sized } from "../support/depth.ts";

// This is a short `npm run fuzz` with fixed inputs.

const SEED = 1;
const INPUTS = sized(300, 600);

test.each(TARGETS.map((target) => ({ name: target.name, target })))("$name", async ({ target }) => {
  const { defect, inputs } = await fuzz(target, { seed: SEED, inputs: INPUTS, guided: false });
  expect(defect).toBeUndefined();
  expect(inputs).toBeGreaterThanOrEqual(INPUTS);
});

test("detects a decoder that throws an unexpected error", async () => {
  const run = (bytes: Uint8Array): void => {
    if (bytes[0] === 1 && bytes.length > 3) throw new TypeError("Not a decoding error");
  };
  const target = { name: "canary", seeds: [Buffer.of(1, 2)], run };
  const { defect } = await fuzz(target, { seed: SEED, inputs: 5_000, guided: false });
  expect(defect?.error).toBeInstanceOf(TypeError);
  expect(defect?.input[0]).toBe(1);
});

test("keeps inputs that reach new code, and mutates them further", async () => {
  const [target] = TARGETS;
  const workerData: FuzzJob = {
    target: target?.name ?? "",
    seed: String(SEED),
    seconds: Number.POSITIVE_INFINITY,
    inputs: INPUTS,
    current: new SharedArrayBuffer(8192),
  };
  const worker = new Worker(new URL("./fuzz-worker.ts", import.meta.url), { workerData });
  const [{ corpus, defect }] = (await once(worker, "message")) as [FuzzReport];
  expect(defect).toBeUndefined();
  // The corpus has the seeds, the empty input, and the new inputs.
  expect(corpus).toBeGreaterThan((target?.seeds.length ?? 0) + 1);
  await worker.terminate();
});

describe("a port that serves both HTTP/1.1 and HTTP/2", () => {
  const CONNECTIONS = 150;
  const GET = Buffer.from("GET /health HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\n\r\nabc");
  const POST = Buffer.from(
    "POST /v3/kv/put HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
  );
  const SETTINGS = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", "latin1");

  const server = serverForAll();

  test("responds to any bytes or closes the connection, and keeps serving", async () => {
    const corpus = [GET, POST, SETTINGS, Buffer.concat([SETTINGS, Buffer.alloc(40, 1)]), Buffer.from("PRI")];
    const mutator = { random: new Prng(SEED), corpus, words: [GET, SETTINGS], bytesMax: 2048 };
    for (let left = CONNECTIONS; left > 0; left -= 1) {
      const socket = connect(server.port, "127.0.0.1");
      socket.on("error", () => undefined);
      const closed = once(socket, "close");
      socket.end(mutate(mutator));
      socket.resume();
      // A response is enough, because waiting for the close could take until the slow-request timeout.
      const responded = once(socket, "data").catch(() => undefined);
      await Promise.race([closed, responded]);
      socket.destroy();
      await closed;
    }
    const rest = new RestTester(server.url);
    expect((await rest.connection.call({ method: "GET", path: "/health" })).body.length).toBeGreaterThan(0);
    await rest.close();
  });
});

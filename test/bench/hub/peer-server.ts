import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import express from "express";
import { request } from "undici";

// A sender as people build it by hand: express adds a job to BullMQ, and 64 workers pass the jobs to the channel.
// It keeps no order, checks no token and encrypts nothing.

const WORKERS = 64;

interface Outgoing {
  readonly to: string;
  readonly text: string;
}

/** The part of BullMQ that is used here. It is installed on demand, so its own types are not available. */
interface BullMq {
  Queue: new (name: string, options: object) => { add(name: string, data: unknown, options: object): Promise<unknown> };
  Worker: new (name: string, run: (job: { data: Outgoing }) => Promise<unknown>, options: object) => unknown;
}

const { Queue, Worker } = createRequire(import.meta.url)("bullmq") as BullMq;
const [target = "", redisPort] = process.argv.slice(2);
const connection = { host: "127.0.0.1", port: Number(redisPort) };

async function send({ data: { to, text } }: { data: Outgoing }): Promise<unknown> {
  const { statusCode, body } = await request(target, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: "Bearer first" },
    body: JSON.stringify({ messaging_product: "whatsapp", to, type: "text", text: { body: text } }),
  });
  const response = await body.json();
  if (statusCode !== 200) throw new Error(`The channel responded with ${statusCode}`);
  return response;
}

const queue = new Queue("send", { connection });
new Worker("send", send, { connection, concurrency: WORKERS });

const server = express()
  .post("/v1/messages", express.json(), async (incoming, response) => {
    const jobId = randomUUID();
    await queue.add("send", incoming.body, { jobId });
    response.status(202).json({ id: jobId });
  })
  .listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));

import { once } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { follow, possibleFollowers, type Protocol } from "./followers.ts";
import { type Figures, sample } from "./subjects.ts";
import { forSeconds, inFlight, latencies, MB, percentiles, timed } from "./timing.ts";
import { cpuSecondsOf, residentBytesOf } from "../system.ts";

// Measures `concord hub` with its defaults: a token on each request, encryption, and a log line for each request.

interface Hub {
  readonly pid: number;
  readonly port: number;
  readonly authorization: string;
  /** Sends a request below `/v1/people/`, and rejects unless it succeeds. */
  call(method: string, path: string, body?: string): Promise<IncomingMessage>;
}

async function withHub(dataDir: string, measure: (hub: Hub) => Promise<Figures>): Promise<Figures> {
  await using hub = await HubProcess.open(dataDir);
  const { pid, port, authorization } = hub;
  const agent = new Agent({ keepAlive: true });
  try {
    const call: Hub["call"] = async (method, path, body) => {
      const headers = { authorization, "content-type": "application/json" };
      const sent = request({ host: "127.0.0.1", port, agent, method, path: `/v1/people/${path}`, headers });
      const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
      if ((response.statusCode ?? 500) >= 300) throw new Error(`${method} ${path}: ${await text(response)}`);
      return response;
    };
    return await measure({ pid, port, authorization, call });
  } finally {
    agent.destroy();
  }
}

const append = async (hub: Hub, person: string, index: number): Promise<string> =>
  text(await hub.call("POST", `${person}/messages`, JSON.stringify(sample(index))));

export function post(dataDir: string, calls: number, seconds: number): Promise<Figures> {
  return withHub(dataDir, async (hub) => {
    const spread = (index: number): Promise<string> => append(hub, `p${index % 64}`, index);
    await inFlight(64, forSeconds(seconds / 2), spread);
    const posts = await latencies(calls, (index) => append(hub, "ann", index));
    const lists = await latencies(calls, async () => text(await hub.call("GET", "ann/messages")));
    const cpu = cpuSecondsOf(hub.pid);
    let count = 0;
    const ms = await timed(async () => (count = await inFlight(64, forSeconds(seconds), spread)));
    return {
      ...percentiles("POST until the response", posts, 50, 99),
      ...percentiles("GET the newest 50", lists, 50, 95),
      "64 POSTs in flight (messages/s)": (1000 * count) / ms,
      "CPU time of the hub per message (µs)": (1e6 * (cpuSecondsOf(hub.pid) - cpu)) / count,
    };
  });
}

export function followers(dataDir: string, expected: number, protocol: Protocol): Promise<Figures> {
  const count = possibleFollowers(expected);
  return withHub(dataDir, async (hub) => {
    await append(hub, "ann", 0);
    const before = residentBytesOf(hub.pid);
    const sockets = await follow({ port: hub.port, authorization: hub.authorization, protocol, first: 0, count });
    try {
      const after = residentBytesOf(hub.pid);
      const deliveries = await latencies(100, (index) =>
        Promise.all([received(sockets[index]!, "message.stored"), append(hub, `p${index}`, index)]),
      );
      return {
        followers: count,
        "resident memory of the hub (MB)": after / MB,
        "memory per follower (KB)": (after - before) / count / 1000,
        ...percentiles("first POST until its event", deliveries, 50),
      };
    } finally {
      for (const socket of sockets) socket.destroy();
    }
  });
}

async function received(socket: Socket, expected: string): Promise<void> {
  while (!String(await once(socket, "data")).includes(expected));
}

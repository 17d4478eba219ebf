import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";
import { connect, type Turn } from "../../../hub/client/index.ts";
import { Deployment } from "../../hub/chaos/deployment/deployment.ts";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { addHubs } from "./cluster.ts";
import { type Figures, openHistory, sample } from "./subjects.ts";
import { latencies, percentiles, timed } from "./timing.ts";

// Measures what the user of an assistant waits for: the list of conversations, a search, and Stop.

const MESSAGES_IN_CONVERSATION = 50;
const SEARCHERS = 50;
const SEARCHES_EACH = 10;
const WORD_MS = 30;

const tokenOf = (hub: HubProcess): string => hub.authorization.replace("Bearer ", "");

/** Gives Ann the conversations, and each other searcher a tenth of them. Only the oldest message has "Tromsø". */
export async function fillConversations(directory: string, conversations: number): Promise<void> {
  await using history = await openHistory(directory, false);
  for (const [at, person] of ["ann", ...Array.from({ length: SEARCHERS }, (_, each) => `p${each}`)].entries()) {
    await history.append(person, { conversation: "c0", text: "Tromsø" });
    for (let number = 0; number < (at === 0 ? conversations : conversations / 10); number++) {
      const conversation = `c${number}`;
      await history.append(
        person,
        Array.from({ length: MESSAGES_IN_CONVERSATION }, (_, each) => ({ ...sample(each), conversation })),
      );
      await history.updateConversation(person, conversation, { title: `Chat ${number}` });
    }
  }
  await history.flush();
}

export async function listAndSearch(directory: string): Promise<Figures> {
  await using hub = await HubProcess.open(directory);
  const tokenFor = async (person: string) =>
    (await hub.json<{ token: string }>("POST", `people/${person}/tokens`, {})).token;
  /** Unlike the client, this does not retry after 429. */
  async function get(token: string, path: string): Promise<{ items: unknown[]; cursor?: string; bytes: number }> {
    const response = await fetch(`${hub.url}/v1/people/${path}`, { headers: { authorization: `Bearer ${token}` } });
    const body = await response.text();
    assert.equal(response.status, 200, body);
    return { ...(JSON.parse(body) as { items: unknown[] }), bytes: body.length };
  }
  async function findOldest(token: string, person: string): Promise<void> {
    let page = await get(token, `${person}/search?search=tromso`);
    while (page.cursor !== undefined) page = await get(token, `${person}/search?search=tromso&cursor=${page.cursor}`);
    assert.equal(page.items.length, 1);
  }
  const ann = await tokenFor("ann");
  const list = () => get(ann, "ann/conversations?brief=true&archived=false");
  const figures = {
    "first list (ms)": await timed(list),
    ...percentiles("list of 50", await latencies(50, list), 50),
    "size of that list (KB)": (await list()).bytes / 1000,
    "first search, common word (ms)": await timed(() => get(ann, "ann/search?search=parcel")),
    ...percentiles("search, common word", await latencies(10, () => get(ann, "ann/search?search=parcel")), 50),
    ...percentiles("search through everything", await latencies(5, () => findOldest(ann, "ann")), 50),
  };
  const searching = Array.from({ length: SEARCHERS }, async (_, at) => {
    const token = await tokenFor(`p${at}`);
    return latencies(SEARCHES_EACH, () => findOldest(token, `p${at}`));
  });
  return { ...figures, ...percentiles("50 users search at once", (await Promise.all(searching)).flat(), 50, 99) };
}

/** Measures from a page's Stop until the model's connection closes. Pages and people take turns among the hubs. */
export async function stopTimes(directory: string, hubCount: number, rounds: number): Promise<Figures> {
  await using deployment = await Deployment.start({ directory, hubs: 1, flags: ["--partitions=12"] });
  await addHubs(deployment, hubCount - 1);
  const { hubs } = deployment;
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const model = createOpenAICompatible({ name: "model", baseURL })("model");
  await using root = await connect({ url: hubs[0]!.url, token: tokenOf(hubs[0]!) });
  await root.putEndpoint("bot", { pull: true });
  const answer = (turn: Turn) => turn.reply(streamText({ model, prompt: turn.text, abortSignal: turn.signal }).stream);
  const stopping = new AbortController();
  const receiving = root.receive("bot", answer, { quietMs: 0, signal: stopping.signal });

  async function stopOnce(round: number, isSilent: boolean): Promise<number> {
    const person = `p${round}`;
    const { token } = await root.createToken(person, { verbs: ["post"] });
    await using page = await connect({ url: hubs[round % hubs.length]!.url, token });
    const requested = once(server, "request");
    await page.append(person, { text: "Tell me a story" });
    const [, response] = (await requested) as [unknown, ServerResponse];
    response.writeHead(200, { "content-type": "text/event-stream" });
    const write = () => response.write(`data: ${JSON.stringify({ choices: [{ delta: { content: "word " } }] })}\n\n`);
    const words = isSilent ? undefined : setInterval(write, WORD_MS);
    await delay(100 + 37 * (round % 20));
    const closed = once(response, "close").finally(() => clearInterval(words));
    const [ms] = await Promise.all([timed(() => closed), page.stop(person, "default")]);
    return ms;
  }
  const figures = {};
  for (const isSilent of [false, true]) {
    const times = [];
    for (let round = 0; round < rounds; round++) times.push(await stopOnce(round, isSilent));
    Object.assign(figures, percentiles(isSilent ? "a silent model" : "a writing model", times, 50, 99));
  }
  stopping.abort();
  await receiving;
  server.closeAllConnections();
  return figures;
}

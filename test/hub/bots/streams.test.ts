import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { isStepCount, streamText, tool } from "ai";
import { expect, test, vi } from "vitest";
import { z } from "zod";
import type { Turn } from "../../../hub/client/index.ts";
import { fencedExamples } from "../../repository/documents.ts";
import { runProgram } from "./program.ts";
import { gate, Shop, startBot } from "./shop.ts";

const text = (id: string, words: string) => [
  { type: "text-start", id },
  { type: "text-delta", text: words },
  { type: "text-end" },
];
const TOOL = { type: "tool-call" };
const failed = async (shop: Shop) => (await shop.hub.listFailed("bot")).items.map(({ problem }) => problem);

test("by default, a cut answer is sent and reported, and a tool call without text is set aside at once", async () => {
  const shop = await Shop.open();
  const cut = [...text("0", "It is 12"), { type: "finish", finishReason: "length" }];
  const bot = await shop.bot((turn) => turn.reply(turn.text === "cut" ? cut : [{ type: "start" }, TOOL]));
  await shop.say("ann", "cut");
  await expect.poll(() => bot.errors.map(String)).toEqual([expect.stringContaining("limit of tokens")]);
  await shop.say("ann", "tool");
  await expect.poll(() => failed(shop)).toEqual([expect.stringContaining("stopWhen")]);
  expect([await shop.answers("ann"), bot.turns.length]).toEqual([["It is 12"], 2]);
});

test("the stream that the AI SDK lacks before version 7 is named in the error", async () => {
  const shop = await Shop.open();
  await shop.bot((turn) => turn.reply(undefined as never), { attempts: 1 });
  await shop.say("ann", "Hi");
  await expect.poll(() => failed(shop)).toEqual([expect.stringContaining("Install ai@7")]);
});

test("the text of a repeated model call replaces what a group has seen", async () => {
  const shop = await Shop.open();
  const telegram = await shop.telegram();
  const screen = () => telegram.screen("-7").map((message) => message["text"]);
  async function* restarts() {
    yield* text("0", "40 EUR was");
    await expect.poll(screen).toEqual(["40 EUR was …"]);
    yield* text("aitxt-1", "45 EUR is sent");
  }
  await shop.bot((turn) => turn.reply(restarts(), { choices: [{ id: "ok", text: "Thanks" }] }));
  telegram.say("-7", "Hi");
  await expect.poll(screen).toEqual(["45 EUR is sent"]);
});

test.each([
  ["stops", { leaseMs: 20_000 }],
  ["runs out of time", { timeoutMs: 500 }],
])("without repeatTools, a turn is set aside if its worker %s after a tool call", async (what, options) => {
  const shop = await Shop.open();
  async function* hangs() {
    yield TOOL;
    await gate().promise;
  }
  const bot = await shop.bot((turn) => turn.reply(hangs()), { ...options, repeatTools: false });
  const extend = vi.spyOn(bot.hub, "extend");
  await shop.say("ann", "Refund");
  await expect.poll(() => extend.mock.settledResults[0]?.type).toBe("fulfilled");
  if (what === "stops") await shop.hub.fail("bot", { lease: bot.turns[0]!.lease });
  await expect.poll(() => failed(shop)).toHaveLength(1);
  expect(bot.turns).toHaveLength(1);
});

test("the manual's tool has one key in every attempt, and the next turn knows its result", async () => {
  const shop = await Shop.open();
  const call = { tool_calls: [{ index: 0, id: "c", function: { name: "refund", arguments: '{"order": 7}' } }] };
  const calls = [
    [call, "tool_calls"],
    [{ content: "Do" }],
    [call, "tool_calls"],
    [{ content: "Done" }, "stop"],
    [{ content: "45 EUR" }, "stop"],
  ];
  const [prompts, keys] = [[] as unknown[], [] as unknown[]];
  const fetch = (_: unknown, init?: RequestInit) => {
    const [delta, finish_reason] = calls[prompts.push(init?.body) - 1]!;
    return Promise.resolve(new Response(`data: ${JSON.stringify({ choices: [{ delta, finish_reason }] })}\n\n`));
  };
  const model = createOpenAICompatible({ name: "model", baseURL: "http://127.0.0.1", fetch })("model");
  const { hub } = shop;
  const receive = (_: string, handler: (turn: Turn) => unknown) => void startBot(hub, handler);
  await runProgram(fencedExamples("docs/hub/bots.md").find(({ code }) => code.includes("stopWhen"))!.code, {
    ...{ isStepCount, tool, z },
    connect: () => ({ receive, append: hub.append.bind(hub), list: hub.list.bind(hub) }),
    streamText: (options: { messages: [] }) => streamText({ ...options, model, onError: () => undefined }),
    fetch: (_: string, { headers }: RequestInit) => (
      keys.push(new Headers(headers).get("Idempotency-Key")),
      new Response("45 EUR")
    ),
  });
  await shop.say("ann", "Refund order 7");
  await expect.poll(() => shop.answers("ann")).toEqual(["Done"]);
  await shop.say("ann", "How much?");
  await expect.poll(() => shop.answers("ann")).toEqual(["Done", "45 EUR"]);
  expect(keys).toEqual([expect.stringContaining("turn_"), keys[0]]);
  expect(String(prompts.at(-1)).match(/Refund of order 7: 45 EUR/g)).toHaveLength(1);
});

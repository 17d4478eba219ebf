import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { cachePath } from "../../support/cache.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { hasPython } from "../../support/python.ts";
import { Shop } from "../bots/shop.ts";
import { answerOf, pageOf } from "../parts/streams.ts";
import { installBots, PACKAGE } from "./packages.ts";

const BOTS = join(import.meta.dirname, "bots.py");
const SLOW = { timeout: 90_000 };
type Prompt = { role: string; content: unknown }[];

/** A provider that calls the tool that the question names, and then repeats its result. `hold` keeps it from ending. */
async function startModel() {
  const model = {
    url: "",
    hold: (() => false) as (prompt: Prompt) => boolean,
    held: [] as ServerResponse[],
    rejected: 0,
  };
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const { messages } = body as { messages: Prompt };
      const { role, content } = messages.at(-1)!;
      if (JSON.stringify(content).includes("too long")) {
        model.rejected += 1;
        return void response
          .writeHead(400, { "content-type": "application/json" })
          .end('{"error":{"message":"Too long"}}');
      }
      const name = role === "user" ? /lookup|refund/.exec(JSON.stringify(content))?.[0] : undefined;
      const start = { id: "c", object: "chat.completion.chunk", created: 1, model: "model" };
      const send = (fields: object) => response.write(`data: ${JSON.stringify({ ...start, ...fields })}\n\n`);
      const say = (delta: object, finish_reason?: string) => send({ choices: [{ index: 0, delta, finish_reason }] });
      response.setHeader("content-type", "text/event-stream");
      say({
        role: "assistant",
        content: name === undefined ? `Got ${String(content).replaceAll(/[{}'": ]/g, "")}` : "One moment.",
      });
      if (model.hold(messages)) return void model.held.push(response);
      const call = { index: 0, id: "call_0", type: "function", function: { name, arguments: '{"order":7}' } };
      if (name !== undefined) say({ tool_calls: [call] });
      say({}, name === undefined ? "stop" : "tool_calls");
      send({ choices: [], usage: { prompt_tokens: 100, completion_tokens: 10, total_tokens: 110 } });
      return void response.end("data: [DONE]\n\n");
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  model.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
  return model;
}

describe.runIf(hasPython())("Python", () => {
  let installed: Awaited<ReturnType<typeof installBots>>;
  beforeAll(async () => void (installed = await installBots()), 600_000);
  const python = (args: string[], env: object = {}) =>
    new Child(installed.PYTHON, args, { cwd: PACKAGE, env: { ...process.env, ...installed, ...env } });

  test("the package installs with pip, and passes Ruff and mypy", { timeout: 300_000 }, async () => {
    const files = ["concord_hub", BOTS, "../../examples/support_bot.py"];
    const ruff = ["--config=pyproject.toml", "--no-cache", ...files];
    const target = temporaryFolder();
    await python(["-m", "ruff", "check", ...ruff]).output();
    await python(["-m", "ruff", "format", "--check", ...ruff]).output();
    await python(["-m", "mypy", `--cache-dir=${cachePath("mypy")}`, "concord_hub"]).output();
    await python(["-m", "pip", "install", "--quiet", "--no-deps", `--target=${target}`, "."]).output();
    const where = ["-P", "-c", "import concord_hub; print(concord_hub.__file__)"];
    expect(await python(where, { PYTHONPATH: target }).output()).toContain(target);
  });

  test.for(["pydantic_ai", "langgraph", "agents_sdk"])(
    "a bot with %s outlives a kill after a tool, waits for approval, stops, reports its tokens, and repeats a rejected request once",
    { timeout: 300_000 },
    async (framework) => {
      const [shop, model] = [await Shop.open(), await startModel()];
      const page = await pageOf(shop);
      const start = () => {
        const env = { HUB_URL: shop.server.url, HUB_TOKEN: shop.server.token, MODEL_URL: model.url };
        const child = python([BOTS, framework], env);
        onTestFinished(() => child[Symbol.asyncDispose]());
        return child;
      };
      const last = async () => (await shop.history("ann")).at(-1);

      model.hold = (prompt) => prompt.at(-1)?.role === "tool";
      const first = start();
      await page.append("ann", { text: "Please lookup" });
      await expect.poll(last, SLOW).toMatchObject({ text: "One moment.\n\nGot price1250", status: "open" });
      await first.stop("SIGKILL");
      // This saves the wait for the lease to expire.
      await shop.hub.fail("bot", { lease: /lease (.*)/.exec(first.out)![1]!, problem: "Killed" });
      model.hold = () => false;
      const second = start();
      await expect.poll(last, SLOW).toMatchObject({ status: "complete" });
      expect([(await last())?.text, second.err]).toEqual(["Got price1250", ""]);

      await page.append("ann", { text: "Please refund" });
      await expect.poll(last).toMatchObject({ choices: [{ text: "Approve" }, { text: "Deny" }], status: "complete" });
      const { id, choices } = await answerOf(shop);
      expect((first.out + second.out).match(/ran .*/g)).toEqual(["ran lookup 7"]);
      await page.append("ann", { replyTo: id, choice: choices![0]!.id });
      await expect.poll(last).toMatchObject({ text: "Got Refunded", status: "complete" });
      expect(second.out.match(/ran .*/g)).toEqual(["ran refund 7"]);
      await shop.idle();
      const { rows } = await shop.hub.sqlAll("select inputTokens, outcome from usage order by time desc limit 1");
      expect(rows).toEqual([{ inputTokens: 100, outcome: "done" }]);

      model.hold = () => true;
      await page.append("ann", { text: "Hello" });
      await expect.poll(last).toMatchObject({ text: "Got Hello", status: "open" });
      await page.stop("ann", "default");
      await expect.poll(() => model.held.at(-1)?.destroyed).toBe(true);
      expect(second.err).toBe("");

      await page.append("ann", { text: "This is too long" });
      await expect.poll(async () => (await shop.hub.listFailed("bot")).items).toHaveLength(1);
      expect(model.rejected).toBe(2);
    },
  );
});

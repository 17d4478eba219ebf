import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { connect, type PersonToken } from "../../../hub/client/index.ts";
import { freePort } from "../../support/free-port.ts";
import { hasPython } from "../../support/python.ts";

const ROOT = join(import.meta.dirname, "../../..");

test.for([["TypeScript"], ["Python", "--python"]])(
  "one command starts the %s bot, which answers in the sandbox and in the web chat",
  async ([language, ...flags], { skip }) => {
    skip(language === "Python" && !hasPython());
    using directory = mkdtempDisposableSync(join(tmpdir(), "concord-example-"));
    const [port, hubPort] = [await freePort(), await freePort()];
    const args = ["examples/start.ts", `--port=${port}`, `--hub-port=${hubPort}`, `--data-dir=${directory.path}`];
    const env = { ...process.env, MODEL_URL: undefined, no_proxy: "127.0.0.1" };
    const child = spawn(process.execPath, [...args, ...flags], {
      cwd: ROOT,
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    const closed = once(child, "close");
    await using _ = {
      [Symbol.asyncDispose]: async () => {
        child.kill();
        await closed;
      },
    };
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    await expect.poll(() => output).toContain(`Web chat: http://127.0.0.1:${port}`);

    const url = `http://127.0.0.1:${hubPort}`;
    await using root = await connect({ url, tokenFile: join(directory.path, "store/root-token") });
    const { token } = (await (await fetch(`http://127.0.0.1:${port}/token`, { method: "POST" })).json()) as PersonToken;
    await using page = await connect({ url, token });
    const visitor = (await page.me()).person!;
    await root.receiveHook("sandbox", { messages: [{ from: "ann", text: "Hi" }] });
    await page.append(visitor, { conversation: "support", text: "Hi" });
    const answer = {
      role: "assistant",
      format: "markdown",
      text: expect.stringContaining("Hi\n\nThis is answer 1") as string,
    };
    await expect
      .poll(async () => (await root.list("sandbox:ann")).items)
      .toMatchObject([{ ...answer, status: "read" }, {}]);
    await expect
      .poll(async () => (await root.list(visitor)).items)
      .toMatchObject([{ ...answer, status: "complete" }, {}]);
    child.kill();
    expect(await closed).toEqual([0, null]);
  },
);

test("the README shows the example's bot", () => {
  const read = (path: string) => readFileSync(join(ROOT, path), "utf8");
  expect(read("README.md")).toContain(read("examples/support-bot.ts"));
});

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import type { Page } from "playwright-core";
import { onTestFinished } from "vitest";
import { buildPage } from "../../../examples/assistant/build.ts";
import { startScriptedModel } from "../../../examples/scripted-model.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freePort } from "../../support/free-port.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { proxyOf } from "../../support/hub/servers.ts";
import { until } from "../../support/wait.ts";
import { listening } from "./proxy.ts";
import type { Profile } from "./tabs.ts";

const ROOT = join(import.meta.dirname, "../../..");

/** Starts the scripted model. An answer pauses before any piece that matches `pausesAt`, until that changes. */
async function startModel() {
  const model = { url: "", pausesAt: undefined as RegExp | undefined };
  const scripted = await startScriptedModel();
  async function relay(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const reply = await fetch(scripted + request.url!, { method: "POST", body: await textOf(request) });
    response.writeHead(reply.status, { "content-type": reply.headers.get("content-type") ?? "application/json" });
    for await (const piece of reply.body!.pipeThrough(new TextDecoderStream())) {
      await until(() => response.destroyed || model.pausesAt?.test(piece) !== true, { timeoutMs: Infinity });
      if (response.destroyed) return;
      response.write(piece);
    }
    response.end();
  }
  const server = createServer((request, response) => void relay(request, response).catch(() => response.destroy()));
  model.url = `http://127.0.0.1:${await listening(server)}`;
  return model;
}

/** Starts the assistant example until the test ends. Its pages reach the hub through `proxy`. */
export async function startAssistant(entry?: string) {
  const [PAGE_DIR, port] = [temporaryFolder(), await freePort()];
  const url = `http://127.0.0.1:${port}`;
  const hub = await startTestHub({ allowOrigins: [url] });
  onTestFinished(() => hub.close());
  const proxy = await proxyOf(hub);
  await hub.call(hub.token, "PUT /v1/endpoints/assistant", { pull: true });
  const model = await startModel();
  const env = { ...process.env, HUB_TOKEN: hub.token, MODEL_URL: model.url, MODEL: "scripted" };
  const run = (file: string, more: object): Child => {
    const child = Child.node([`examples/assistant/${file}`], { cwd: ROOT, env: { ...env, ...more } });
    onTestFinished(() => child[Symbol.asyncDispose]());
    return child;
  };
  const startBot = () => run("bot.ts", { HUB_URL: hub.url });
  const startServer = async (): Promise<Child> => {
    const child = run("server.ts", { HUB_URL: proxy.url, PORT: String(port), PAGE_DIR });
    await child.printed(/Assistant: /);
    return child;
  };
  const [bot, starting] = [startBot(), startServer()];
  await buildPage(PAGE_DIR, entry);
  let server = await starting;

  /** Restarts the server of the pages, which forgets its sessions. */
  async function restartServer(meanwhile?: () => unknown): Promise<void> {
    await server.stop("SIGKILL");
    await meanwhile?.();
    server = await startServer();
  }

  /** Opens a tab, and signs in if a name is given. */
  async function tab(profile: Profile, name?: string, hash = ""): Promise<Page> {
    const page = await profile.context.newPage();
    await page.addInitScript("window.confirm = () => true; window.prompt = () => '<b>Trip</b> to Oslo'");
    await page.goto(`${url}/${hash}`);
    if (name !== undefined) await signIn(page, name);
    return page;
  }
  return { hub, proxy, model, bot, startBot, restartServer, tab };
}

export const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });

export async function signIn(page: Page, name: string): Promise<void> {
  await page.getByLabel("Your name").fill(name);
  await button(page, "Sign in").click();
  await page.getByLabel("Message", { exact: true }).waitFor();
}

export async function say(page: Page, text: string): Promise<void> {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await page.getByLabel("Message", { exact: true }).press("Enter");
}

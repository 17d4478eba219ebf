import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { Locator, Page } from "playwright-core";
import { startTestHub } from "../../support/hub/hub.ts";

export const SECRET = `whsec_${btoa("the secret of a test account")}`;

export const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole("button", { name, exact: true });
export const field = (page: Page, name: string): Locator => page.getByLabel(name, { exact: true });

export async function signInToHub(page: Page, token: string): Promise<void> {
  await field(page, "Password").fill(token);
  await page.keyboard.press("Enter");
  await field(page, "Password").waitFor({ state: "detached" });
}

export async function signInAsAgent(page: Page, { name, password }: { name: string; password: string }): Promise<void> {
  await field(page, "Name").fill(name);
  await signInToHub(page, password);
}

/** Starts a hub with short retry times, and a server that acts as both a channel and an application. */
export async function hubWithService() {
  const service: { received: unknown[]; statusFor: (path: string, body: string) => number } = {
    received: [],
    statusFor: () => 200,
  };
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const status = service.statusFor(request.url ?? "", JSON.stringify(body));
      if (status === 200) service.received.push(body);
      response.writeHead(status).end();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const hub = await startTestHub({
    delivery: { publicUrl: "https://hub.example.org", testing: { retryMs: 20, retryMaxMs: 200, setAsideMs: 1 } },
  });
  const call = async (method: string, path: string, body?: unknown): Promise<Record<string, string>> => {
    const response = await hub.fetch(method, path, { json: body });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return JSON.parse(text || "{}") as Record<string, string>;
  };
  return {
    ...hub,
    service,
    serviceUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    call,
    say: (from: string, content: object) => call("POST", "/v1/hooks/sandbox", { messages: [{ from, ...content }] }),
    send: (to: string, content: object) => call("POST", "/v1/messages", { account: "sandbox", to, ...content }),
    async [Symbol.asyncDispose]() {
      await hub[Symbol.asyncDispose]();
      server.close().closeAllConnections();
    },
  };
}
export type HubWithService = Awaited<ReturnType<typeof hubWithService>>;

/** Creates a failed event for each person at the endpoint `app`. Events only fail while others are delivered. */
export async function failEvents(hub: HubWithService, people: string[]): Promise<void> {
  hub.service.statusFor = (path, body) => (path === "/events" && body.includes("invoice") ? 500 : 200);
  for (const person of people) await hub.say(person, { text: "Please send the invoice again." });
  while (Number((await hub.call("GET", "/v1/endpoints/app"))["failed"]) < people.length)
    await hub.say("dana", { text: "Hello" });
}

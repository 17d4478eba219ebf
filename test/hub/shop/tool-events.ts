import { setTimeout as sleep } from "node:timers/promises";
import type { Hub } from "../../../hub/client/index.ts";
import type { Message, Page } from "../../../hub/history/model/schema.ts";
import { shopAgent } from "../parts/agent.ts";
import type { Shop } from "./shop.ts";
import type { Event, Events } from "./step.ts";
import { pathOf, Violation } from "./world.ts";

// An agent with the AI SDK looks an order up, and refunds it if its person approves. At one of its steps, the hub or
// the worker is killed.

const ENDPOINT = "/endpoints/agent";
const ERRAND = "errand";
/** The number of steps in an errand that is approved. Each request has one before it, and one after it. */
const STEPS = 26;
const DECISIONS = ["approves", "approves twice", "denies", "writes something else first"] as const;
const UNKNOWN = "The outcome of this call is unknown";

/** Kills the worker or the hub at a step, once. */
class Saboteur {
  /** Where it has struck. */
  point: string | undefined;
  isDead = false;
  lease = "";
  #left: number;

  constructor(step: number) {
    this.#left = step;
  }

  /** A dead worker never gets past its next step. */
  readonly at = async (point: string): Promise<void> => {
    if (!this.isDead && this.#left-- === 0) [this.isDead, this.point] = [true, point];
    if (this.isDead) await new Promise(() => undefined);
  };

  watch(client: Hub): void {
    for (const route of ["context", "tool", "reply"] as const) {
      const send = client[route].bind(client) as (...request: unknown[]) => Promise<never>;
      client[route] = async (endpoint: string, request: { lease: string }, options?: unknown) => {
        this.lease = request.lease;
        await this.at(`before ${route}`);
        const result = await send(endpoint, request, options);
        await this.at(`after ${route}`);
        return result;
      };
    }
  }
}

/** Runs workers until the endpoint has no turns. */
async function work(shop: Shop, handle: ReturnType<typeof shopAgent>["handle"], saboteur: Saboteur, killsHub: boolean) {
  const { site } = shop;
  for (let isDone = false; !isDone; saboteur.isDead = false) {
    const client = await site.product.connect({ url: site.url, token: site.tokens.bot });
    saboteur.watch(client);
    // A dead worker must not take the retry of its turn. With one slot, it has no open request for that.
    const death = new AbortController();
    const options = { quietMs: 0, concurrency: 1, signal: death.signal, onError: () => undefined };
    const receiving = client.receive("agent", handle, options);
    try {
      const endMs = performance.now() + shop.waitMs;
      while (!saboteur.isDead && !isDone) {
        isDone = (await shop.call<{ waiting: number }>(`GET ${ENDPOINT}`)).body.waiting === 0;
        if (performance.now() > endMs) throw new Violation("bots", "a turn never ends", saboteur.point ?? "");
        await sleep(10);
      }
      if (isDone) continue;
      death.abort();
      if (killsHub) {
        shop.excuseRepeats();
        await site.kill();
        shop.promises.forget();
        // The lease of a dead worker would expire in the same way.
      } else await shop.call(`POST ${ENDPOINT}/fail`, { lease: saboteur.lease, problem: "The worker has stopped" });
    } finally {
      await client.close();
      await receiving;
    }
  }
}

const errand: Event = async (shop, { human, choice }) => {
  const { site, world } = shop;
  site.killAfterMs = undefined;
  if (shop.full !== undefined) return undefined;
  const own = pathOf(`chat:${human}`);
  const decision = DECISIONS[choice % DECISIONS.length]!;
  const killsHub = Math.floor(choice / DECISIONS.length) % 2 === 0;
  const saboteur = new Saboteur((choice + world.step) % STEPS);
  const { ran, handle } = shopAgent({ at: saboteur.at });
  await shop.call(`PUT ${ENDPOINT}`, { pull: true, conversations: [ERRAND] });
  const { token } = (await shop.call<{ token: string }>(`POST ${own}/tokens`, { verbs: ["read", "post"] })).body;
  const post = (message: object) => shop.call(`POST ${own}/messages`, { conversation: ERRAND, ...message }, { token });
  const answered = async (): Promise<Message> => {
    await work(shop, handle, saboteur, killsHub);
    const { items } = (await shop.call<Page<Message>>(`GET ${own}/messages?conversation=${ERRAND}`)).body;
    return items.find(({ role }) => role === "assistant")!;
  };
  const fail = (rule: string, found: unknown) =>
    new Violation("bots", rule, `${JSON.stringify(found)} after a kill at "${saboteur.point}"`);

  await post({ text: "lookup and refund" });
  const { id, choices, text } = await answered();
  if (ran.includes("refund 7")) throw fail("a call runs without its approval", ran);
  if (choices === undefined) throw fail("nobody is asked", text);
  if (decision === "writes something else first") await post({ text: "No" });
  const press = { replyTo: id, choice: choices[decision === "denies" ? 1 : 0]!.id };
  for (let left = decision === "approves twice" ? 2 : 1; left > 0; left -= 1) await post(press);
  const last = await answered();

  const isApproved = decision.startsWith("approves");
  if (new Set(ran).size < ran.length) throw fail("a tool runs again", ran);
  if (!isApproved && ran.includes("refund 7")) throw fail("a call runs without its approval", ran);
  if (last.status !== "complete" || !last.text?.startsWith("Done"))
    throw fail("an answer does not complete", last.text);
  // Only a kill between the two writes of a call hides its outcome.
  const mayBeUnknown = / (tool|lookup|refund)$/.test(saboteur.point ?? "") && !saboteur.point?.startsWith("model");
  const results = ["1250 EUR", isApproved ? "Refunded" : "The user has not approved this call."];
  const told = last.text.slice("Done: ".length).split(",");
  const isRight = results.every((result, at) => told[at] === result || (told[at] === UNKNOWN && mayBeUnknown));
  if (decision !== "writes something else first" && !isRight) throw fail("the model gets wrong results", told);
  if (told.includes("Refunded") && !ran.includes("refund 7")) throw fail("a result is made up", told);
  await shop.call(`DELETE ${own}/conversations/${ERRAND}`);
  await shop.call(`DELETE ${ENDPOINT}`);
  shop.count(`an agent is killed at "${saboteur.point ?? "no step"}"`);
  return `${human} ${decision} an agent's refund, and the ${killsHub ? "hub" : "worker"} dies at "${saboteur.point}"`;
};

export const TOOL_EVENTS: Events = { "agent with tools": [1, errand] };

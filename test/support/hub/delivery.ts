import { expect, onTestFinished } from "vitest";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { Delivery, type DeliveryOptions } from "../../../hub/delivery/delivery.ts";
import type { Space } from "../../../hub/delivery/queue/capacity.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import { markRestored } from "../../../hub/history/keys/restores.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { MockChannel } from "../../hub/channels/mock.ts";
import { MockService } from "../../hub/channels/webhook-mock.ts";
import type { HookRequest } from "../../hub/chaos/delivery/channels.ts";
import { MockEndpoint } from "../../hub/delivery/endpoint-mock.ts";
import { SILENT_LOGGER } from "../silent-logger.ts";
import { TestHistory } from "./history.ts";

type Testing = DeliveryOptions["testing"];

/** A pause that never ends within a test. */
export const NEVER_MS = 3_600_000;
/** A failed call is not tried again within a test. */
export const NO_RETRIES = { retryMs: NEVER_MS, retryMaxMs: NEVER_MS };
export const ALWAYS = { times: Infinity };
export const QUICK = { retryMs: 2, retryMaxMs: 10, checkpointMs: 10, graceMs: 10 };

/** Starts a mock that runs until the test ends. */
export async function started<Mock extends MockChannel>(mock: Mock): Promise<Mock> {
  onTestFinished(() => mock[Symbol.asyncDispose]());
  return mock.start();
}

export function openDelivery(engine: Engine, store: KeyValueStore, given: Partial<DeliveryOptions>): Promise<Delivery> {
  const options = { engine, store, prefix: "hub/", connectors: BUILT_IN, isOnLoopback: true, logger: SILENT_LOGGER };
  return Delivery.open({ ...options, ...given, testing: { ...QUICK, ...given.testing } });
}

/**
 * Waits until every partition of a new history has had its first scan. That scan runs in the background, and would
 * otherwise read the keys and files of a test's first people, which a spy would count and an armed fault would hit.
 */
export async function firstScan(engine: Engine, store: KeyValueStore): Promise<void> {
  const { partitions } = engine.hubs.ownership;
  await expect.poll(() => store.count({ prefix: `hub/data/surveyed/${partitions}/` })).toBe(partitions);
}

/** A hub without its API: a real delivery on a `TestHistory`. It starts with the `webhook` account `shop`. */
export class TestDelivery {
  delivery!: Delivery;
  /** The messages that were logged as errors. */
  readonly errors: string[] = [];
  readonly storage: TestHistory;
  readonly channel: MockService;
  /** What the delivery learns about the size of the store. */
  space: Space = { quotaBytes: 0, usedBytes: 0 };
  readonly #testing: Testing;

  private constructor(storage: TestHistory, channel: MockService, testing: Testing) {
    this.storage = storage;
    this.channel = channel;
    this.#testing = testing;
  }

  /** It is closed when the test ends. */
  static async open(
    testing?: Testing,
    settings?: object,
    ...storage: Parameters<typeof TestHistory.open>
  ): Promise<TestDelivery> {
    const rig = new TestDelivery(await TestHistory.open(...storage), await started(new MockService()), testing);
    await rig.#start();
    onTestFinished(async () => {
      rig.storage.crash();
      await rig.delivery.close();
      await rig.storage[Symbol.asyncDispose]();
    });
    await rig.delivery.accounts.put("shop", { ...rig.channel.account, ...settings });
    await firstScan(rig.engine, rig.storage.store);
    return rig;
  }

  get engine(): Engine {
    return this.storage.engine;
  }

  async addAccount<Mock extends MockChannel & { account: object }>(name: string, mock: Mock, settings?: object) {
    await started(mock);
    await this.delivery.accounts.put(name, { ...mock.account, perSecondInConversation: 1e6, ...settings });
    return mock;
  }

  async addEndpoint(name = "app", settings?: object): Promise<MockEndpoint> {
    const mock = await started(new MockEndpoint());
    await this.delivery.endpoints.put(name, { ...mock.endpoint, ...settings });
    return mock;
  }

  async send(to: string, text: string, fields?: object, idempotencyKey?: string): Promise<Message> {
    const { messages } = await this.delivery.send([{ account: "shop", to, text, ...fields }], { idempotencyKey });
    return messages[0]!;
  }

  /** Sends `count` messages in one batch. */
  async sendMany(count: number, fieldsOf: (index: number) => object): Promise<readonly Message[]> {
    const batch = Array.from({ length: count }, (_, at) => ({ account: "shop", text: String(at), ...fieldsOf(at) }));
    return (await this.delivery.send(batch)).messages;
  }

  receive({ headers, body }: HookRequest, account = "shop"): Promise<void> {
    return this.delivery.receive(account, { headers, body: Buffer.from(body) }, () => Promise.resolve());
  }

  /** Returns a person's messages, oldest first. */
  async history(person: string): Promise<Message[]> {
    return (await this.engine.list(person, { limit: 1000 })).items.toReversed();
  }

  /** Waits for a status, and returns the message. */
  async reached(status: Message["status"], { person, id }: Message): Promise<Message> {
    // A read fails while its partition recovers from a fault.
    await expect.poll(async () => (await this.engine.get(person, id))?.status).toBe(status);
    return (await this.engine.get(person, id))!;
  }

  /** Waits until nothing is left in the queue of an account. */
  async drained(account = "shop"): Promise<void> {
    await expect.poll(async () => (await this.delivery.accounts.get(account)).waiting).toBe(0);
  }

  /** Listing failed messages saves the queues first. */
  async checkpoint(): Promise<void> {
    await this.delivery.failed("shop");
  }

  /** Stops cleanly unless the storage has crashed. `meanwhile` runs while no delivery is open. */
  async restart(meanwhile?: () => unknown): Promise<void> {
    await this.delivery.close();
    await this.storage.restart();
    await meanwhile?.();
    await this.#start();
  }

  crash(meanwhile?: () => unknown): Promise<void> {
    this.storage.crash();
    return this.restart(meanwhile);
  }

  /** Copies the store. The returned function crashes the hub, and restores that copy beside the present files. */
  async backUpStore(): Promise<() => Promise<void>> {
    const { store } = this.storage;
    const rows = await store.list({ prefix: "" });
    return async () => {
      this.storage.crash();
      await this.delivery.close();
      for (const prefix of ["hub/", "journal/"]) await store.delete({ prefix });
      for (const { key, value } of rows) await store.put(key, value);
      await markRestored(store, "hub/data/");
      await this.restart();
    };
  }

  async #start(): Promise<void> {
    const logger = { ...SILENT_LOGGER, error: (message: string) => void this.errors.push(message) };
    const options = { logger, space: () => Promise.resolve(this.space), testing: this.#testing };
    this.delivery = await openDelivery(this.engine, this.storage.engineStore, options);
  }
}

import { expect } from "vitest";
import type { AccountInfo } from "../../../hub/delivery/schema.ts";
import type { FileInfo, Message } from "../../../hub/history/model/schema.ts";
import type { TestHub } from "../../support/hub/hub.ts";

/** Uses a hub's channels through its REST API, as an application and a channel would. */
export function restOf(hub: TestHub) {
  async function call<Result>(method: string, path: string, status: number, request = {}): Promise<Result> {
    const response = await hub.fetch(method, `/v1${path}`, request);
    const text = await response.text();
    expect(response.status < 300 ? Math.min(response.status, status) : text).toBe(status);
    return (text === "" ? undefined : JSON.parse(text)) as Result;
  }
  const pathOf = (person: string) => `/people/${encodeURIComponent(person)}`;
  const accept = (json: object) => call<Message>("POST", "/messages", 202, { json });
  const get = ({ person, id }: Message) => call<Message>("GET", `${pathOf(person)}/messages/${id}`, 200);
  return {
    accept,
    get,
    put: (name: string, json: object) => call<AccountInfo>("PUT", `/accounts/${name}`, 200, { json }),
    account: (name: string) => call<AccountInfo>("GET", `/accounts/${name}`, 200),

    /** Resolves with the message once it is no longer waiting. */
    async send(json: object): Promise<Message> {
      const message = await accept(json);
      await expect.poll(async () => (await get(message)).status).not.toBe("accepted");
      return get(message);
    },

    /** Returns the messages of a conversation, oldest first. With `count`, it waits until there are that many. */
    async messages(person: string, conversation: string, count?: number): Promise<Message[]> {
      const list = async () => (await hub.engine.list(person, { conversation, limit: 1000 })).items.toReversed();
      if (count !== undefined) await expect.poll(list).toHaveLength(count);
      return list();
    },

    upload: (person: string, name: string, body: Uint8Array) =>
      call<FileInfo>("POST", `${pathOf(person)}/files?name=${encodeURIComponent(name)}`, 201, { body }),

    /** Posts to a hook without a token, and returns the status. */
    async hook(account: string, request: { headers: Record<string, string>; body: string | Buffer }): Promise<number> {
      const response = await fetch(`${hub.url}/v1/hooks/${account}`, { method: "POST", ...request });
      await response.arrayBuffer();
      return response.status;
    },
  };
}

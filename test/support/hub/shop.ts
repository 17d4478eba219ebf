import { expect } from "vitest";
import type { Message } from "../../../hub/history/index.ts";
import { grpcClient } from "../../hub/api/grpc-client.ts";
import { MockService } from "../../hub/channels/webhook-mock.ts";
import { MockWhatsApp } from "../../hub/channels/whatsapp-mock.ts";
import { startTestHub } from "./hub.ts";
import { runHubCommand } from "./command.ts";

export const of = (person: string): string => `/v1/people/${encodeURIComponent(person)}`;
export const ALL_VERBS = { verbs: ["read", "write", "delete"] };

/** A whole hub with the WhatsApp account `wa` and the webhook account `sms`. */
export async function openShop() {
  const hub = await startTestHub({ listenGrpc: { host: "127.0.0.1", port: 0 } });
  const [meta, sms] = [await new MockWhatsApp().start(), await new MockService().start()];
  const root = (line: string, body?: unknown, headers = {}) => hub.call(hub.token, line, body, headers);
  await root("PUT /v1/accounts/wa", meta.account);
  await root("PUT /v1/accounts/sms", sms.account);
  const hook = async (account: string, { headers, body }: { headers: object; body: Buffer }): Promise<void> => {
    expect((await hub.call(undefined, `POST /v1/hooks/${account}`, body.toString(), headers)).status).toBe(200);
  };
  const messages = async (person: string, token = hub.token): Promise<Message[]> =>
    ((await hub.call(token, `GET ${of(person)}/messages`)).json["items"] as Message[]).toReversed();
  return {
    hub,
    meta,
    sms,
    root,
    messages,
    texts: async (person: string, token?: string) => (await messages(person, token)).flatMap(({ text }) => text ?? []),
    fromWhatsApp: (from: string, content: string | object) => hook("wa", meta.hook(meta.message(from, content))),
    fromSms: (from: string, text: string, fields = {}) =>
      hook("sms", sms.hook({ messages: [{ from, text, ...fields }] })),
    /** Resolves when the channel has the message. */
    async send(account: string, to: string, fields: object, headers = {}): Promise<Message> {
      const { status, json } = await root("POST /v1/messages", { account, to, ...fields }, headers);
      expect(status).toBe(202);
      const { person, id } = json as Message;
      await expect.poll(async () => (await root(`GET ${of(person)}/messages/${id}`)).json["status"]).toBe("sent");
      return json as Message;
    },
    grpc: (token = hub.token) => grpcClient(hub.grpcAddress, token),
    command: (...argv: string[]) => runHubCommand([...argv, `--url=${hub.url}`, `--token-file=${hub.rootTokenFile}`]),
    async close(): Promise<void> {
      await hub[Symbol.asyncDispose]();
      await Promise.all([meta[Symbol.asyncDispose](), sms[Symbol.asyncDispose]()]);
    },
  };
}
export type Shop = Awaited<ReturnType<typeof openShop>>;

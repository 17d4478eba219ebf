import { expect, it } from "vitest";
import type { SecretKeys } from "../credentials.ts";
import { openAnnouncement, sealAnnouncement } from "./announcement.ts";

const keysOf = (digit: string): SecretKeys => ({
  id: digit.repeat(16),
  connections: Buffer.alloc(32),
  announcements: Buffer.alloc(32, digit),
});
const [OLD, NEW] = [{ keys: [keysOf("1")] }, { keys: [keysOf("2")] }];
const BOTH = { keys: [...NEW.keys, ...OLD.keys] };
const SENT = { sender: "a", url: "https://10.0.0.1:2380", sentAt: 1, asks: true };

it("an announcement is read with either secret, and only with the same token", () => {
  const sealed = sealAnnouncement(SENT, BOTH, "token");
  for (const secret of [OLD, NEW, BOTH]) expect(openAnnouncement(sealed, secret, "token")).toEqual(SENT);
  expect(openAnnouncement(sealed, { keys: [keysOf("3")] }, "token")).toBe("foreign");
  expect(openAnnouncement(sealed, BOTH, "other")).toBe("foreign");
});

it("an announcement with any byte changed, removed or added is not read", () => {
  const sealed = sealAnnouncement(SENT, OLD, "");
  for (let at = 0; at < sealed.length; at += 1) {
    const changed = Buffer.from(sealed.with(at, sealed[at]! ^ 1));
    for (const datagram of [changed, sealed.subarray(0, at), Buffer.concat([sealed, Buffer.alloc(10 * at + 1, " ")])])
      expect(["foreign", undefined]).toContain(openAnnouncement(datagram, BOTH, ""));
  }
});

import { expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { memberId } from "../../../node/client/members.ts";
import { Concord } from "../../../node/index.ts";
import { freeUrl } from "../../support/free-port.ts";

const LIKE_AN_ID = "0123456789abcdef";

test("an ID wins over a name, and a name must be unique", () => {
  const members = [
    { id: "00000000000000a1", name: "00000000000000b2" },
    { id: "00000000000000b2", name: "twin" },
    { id: "00000000000000c3", name: "twin" },
    { id: "00000000000000d4", name: "" },
  ];
  expect(memberId({ members }, "00000000000000b2")).toBe("00000000000000b2");
  expect(memberId({ members }, "C3")).toBe("00000000000000c3");
  expect(() => memberId({ members }, "twin")).toThrow("their ids: 00000000000000b2, 00000000000000c3");
  expect(() => memberId({ members }, "")).toThrow("twin, twin, 00000000000000d4");
});

test.each(["store.admin", "AdminClient"])("%s takes names wherever it takes IDs", async (subject) => {
  const members = [];
  for (const name of ["a", "web.1", LIKE_AN_ID]) members.push({ name, peerUrls: [await freeUrl()] });
  const options = { memory: true, cluster: { members }, listenClientUrls: ["http://127.0.0.1:0"] } as const;
  const stores = await Promise.all(members.map(({ name }) => Concord.open({ ...options, name })));
  for (const store of stores) onTestFinished(() => store.close());
  const [first, , last] = stores as [Concord, Concord, Concord];
  await first.put("formed", "yes");
  await using client = new AdminClient(first.clientUrls[0]!);
  const admin = subject === "AdminClient" ? client : first.admin;

  for (const call of ["promote", "remove", "transfer", "disarm"] as const)
    await expect(admin[call]("b")).rejects.toMatchObject({
      code: "CONCORD_MEMBER_NOT_FOUND",
      message: expect.stringMatching(/^No member has the id or name "b"\. The members are: .*web\.1/),
    });
  await admin.disarm("web.1");
  await expect(admin.promote(LIKE_AN_ID)).rejects.toMatchObject({ code: "CONCORD_MEMBER_NOT_LEARNER" });
  await expect.poll(() => admin.transfer(LIKE_AN_ID).then(() => last.status().role)).toBe("leader");
  await expect.poll(() => admin.remove("web.1")).toBeDefined();
  await expect
    .poll(() =>
      last
        .status()
        .members.map(({ name }) => name)
        .sort(),
    )
    .toEqual([LIKE_AN_ID, "a"]);
});

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ROUTES } from "../../../hub/api/routes.ts";
import { type Fields, type TestHub, startTestHub } from "../../support/hub/hub.ts";

/**
 * This is separate from the route table, so that a new or changed route fails until its permission is reviewed here.
 */
const REQUIRED: Record<string, string[]> = {
  read: [
    "list",
    "get",
    "conversations",
    "follow",
    "sql",
    "download",
    "export",
    "createToken",
    "getPerson",
    "getConversation",
    "listMembers",
    "search",
  ],
  write: [
    "append",
    "update",
    "upload",
    "importSalt",
    "updatePerson",
    "markRead",
    "stop",
    "forwardFile",
    "revokeTokens",
  ],
  manage: ["updateConversation", "regenerate", "chooseVersion"],
  delete: ["delete", "deleteConversation", "deleteFile", "erase"],
  readSome: ["followAll", "sqlAll", "exportMessages"],
  link: ["link", "unlink"],
  readNotes: ["listNotes", "exportNotes"],
  writeNotes: ["addNote", "deleteNote"],
  list: ["people", "searchMessages"],
  cancel: ["cancel"],
  seeAccount: ["getCampaign", "listCampaignFailures", "listTemplates"],
  controlCampaign: ["pauseCampaign", "resumeCampaign", "cancelCampaign", "retryCampaign"],
  send: ["send", "checkMessages", "getReplyRules", "typing", "receiveHook"],
  usersToken: ["listCampaigns", "updateMe", "getPermissions"],
  admin: [
    "status",
    "pseudonym",
    "getAccount",
    "listAccounts",
    "listFailedMessages",
    "getEndpoint",
    "getTenant",
    "listTenants",
  ],
  eraseTenant: ["eraseTenant"],
  seeBots: ["listEndpoints", "listFailed", "listSavedReplies"],
  saveReplies: ["putSavedReply", "deleteSavedReply"],
  operate: [
    "flush",
    "backup",
    "convert",
    "putAccount",
    "checkAccount",
    "deleteAccount",
    "putEndpoint",
    "deleteEndpoint",
    "retry",
    "putTenant",
  ],
  endpoint: ["next", "extend", "confirm", "fail", "handOver", "reply", "addDeltas", "context", "wait", "tool", "usage"],
  anyToken: ["me"],
  nothing: ["livez", "readyz", "health", "writez", "ready", "metrics", "openapi", "signIn", "signOut"],
  verifyToken: ["verifyHook"],
};
/** Each of these requirements is met by any of several permissions. */
const MET_BY: Record<string, string[]> = {
  link: ["writeAll"],
  manage: ["write"],
  readSome: ["readAll", "readsSome"],
  list: ["admin", "readAll", "readsSome"],
  seeBots: ["admin", "agent"],
  readNotes: ["agent", "staffReader"],
  writeNotes: ["agent", "staffWriter"],
  saveReplies: ["operate", "agent"],
  cancel: ["send"],
  seeAccount: ["admin", "send"],
  controlCampaign: ["operate", "send"],
};
const BODIES: Record<string, object> = {
  updateMe: { displayName: "Ann" },
  send: { account: "sandbox" },
  checkMessages: { messages: [{ account: "sandbox" }] },
  link: { person: "x" },
};
const ALL = ["read", "write", "delete"];
const DENIED = "CONCORD_PERMISSION_DENIED";

let hub: TestHub;
/** Each token, with its permissions for the person `ann`. */
const callers: Record<string, { token: string; has: string[] }> = {};

async function issueAnnsTokens(): Promise<void> {
  for (const verb of ALL)
    callers[`ann's ${verb}`] = { token: await hub.personToken("ann", { verbs: [verb] }), has: [verb] };
}

beforeAll(async () => {
  hub = await startTestHub();
  callers["root"] = {
    token: hub.token,
    has: [
      ...ALL,
      "readAll",
      "writeAll",
      "send",
      "admin",
      "operate",
      "endpoint",
      "staffReader",
      "staffWriter",
      "eraseTenant",
    ],
  };
  const auditor = await hub.user("auditor", "read hub/admin", "read hub/person/ --prefix");
  callers["auditor"] = { token: auditor, has: ["read", "readAll", "admin", "staffReader"] };
  callers["bot"] = { token: await hub.user("bot", "write hub/endpoint/x"), has: ["endpoint"] };
  callers["other bot"] = { token: await hub.user("bot2", "write hub/endpoint/x2", "read hub/endpoint/x"), has: [] };
  callers["send"] = { token: await hub.user("send", "write hub/account/sandbox"), has: ["send"] };
  const near = ["read,delete hub/account/sandbox", "write hub/account/sandbox2", "read hub/person/b --prefix"];
  callers["near"] = { token: await hub.user("near", ...near), has: ["readsSome"] };
  callers["admin"] = { token: await hub.user("admin", "read hub/admin"), has: ["admin"] };
  callers["operate"] = { token: await hub.user("operate", "write hub/admin"), has: ["operate", "endpoint"] };
  const session = await hub.call(undefined, "POST /v1/sign-in", await hub.agent("agent"));
  callers["agent"] = {
    token: session.json["token"] as string,
    has: ["read", "write", "readAll", "writeAll", "send", "agent"],
  };
  const others = ["an", "anna", "ann/", "Ann"].map((name) => `read,write,delete hub/person/${name}`);
  callers["other"] = { token: await hub.user("other", ...others, "delete hub/admin"), has: ["readsSome"] };
  callers["prefix"] = {
    token: await hub.user("prefix", "read,write,delete hub/person/ --prefix"),
    has: [...ALL, "readAll", "writeAll"],
  };
  for (const verb of ALL) {
    callers[verb] = {
      token: await hub.user(verb, `${verb} hub/person/ann`),
      has: verb === "read" ? [verb, "readsSome"] : [verb],
    };
  }
  await issueAnnsTokens();
  await hub.call(hub.token, "PATCH /v1/people/ann/conversations/x", { members: ["bob"] });
  await hub.call(hub.token, "POST /v1/messages", { account: "sandbox", to: "x", id: "x", text: "x", campaign: "x" });
  for (const name of ["an", "anna", "ann/", "ann ", "Ann", "../admin", "../account/sandbox"])
    callers[`${name}'s all`] = { token: await hub.personToken(name, { verbs: ALL }), has: [] };
});
afterAll(() => hub[Symbol.asyncDispose]());

const tokenOf = (name: string) => callers[name]!.token;

test("every route has a decision", () => {
  expect(ROUTES.map(({ id }) => id).sort()).toEqual(Object.values(REQUIRED).flat().sort());
});

// No token opens a challenge. `delivery-routes.test.ts` covers it, and the hooks that are signed.
test.each(ROUTES.filter(({ id }) => id !== "verifyHook").map((route) => [route.id, route] as const))(
  "%s admits exactly those with permission",
  async (id, route) => {
    const required = Object.keys(REQUIRED).find((name) => REQUIRED[name]!.includes(id))!;
    const line = `${route.method} ${route.path
      .replace("{person}", id === "cancel" ? "sandbox:x" : "ann")
      .replace(/\{account\}|\{name\}(?=\/(templates|reply-rules))/, "sandbox")
      .replace("tenants/{name}", "tenants/no_tenant")
      .replace("reply-rules", "$&?to=x")
      .replace(/\{\w+\}/g, "x")}`;
    const outcome = async (token: string | undefined) => {
      const { status, code } = await hub.call(
        token,
        line,
        id === "unlink" || id === "getReplyRules" ? undefined : (BODIES[id] ?? BODIES[required]),
      );
      expect(status).toBeLessThan(500);
      return status === 401 || status === 403 ? `${status} ${String(code)}` : "admitted";
    };
    const isPublic = required === "nothing";
    expect(await outcome(undefined)).toBe(isPublic ? "admitted" : "401 CONCORD_CREDENTIALS_MISSING");
    expect(await outcome("wrong")).toBe(isPublic ? "admitted" : "401 CONCORD_TOKEN_INVALID");
    for (const [name, { has }] of Object.entries(callers)) {
      // This would end the session, which the other routes need.
      if (id === "signOut" && name === "agent") continue;
      const token = tokenOf(name);
      const may =
        isPublic ||
        required === "anyToken" ||
        (required === "usersToken" && !name.includes("'s")) ||
        ((MET_BY[required] ?? [required]).some((each) => has.includes(each)) &&
          !(
            (["createToken", "revokeTokens", "updatePerson"].includes(id) || required === "manage") &&
            name.includes("'s")
          ));
      expect([name, await outcome(token)]).toEqual([name, may ? "admitted" : `403 ${DENIED}`]);
      // These revoke the person's tokens.
      if ((id === "erase" || id === "revokeTokens") && may) await issueAnnsTokens();
    }
  },
);

describe("copyTo", () => {
  test("needs write permission on every member, and a denied batch stores nothing", async () => {
    const token = await hub.user("groups", "read,write hub/person/team", "write hub/person/bob", "read hub/person/eve");
    const messages = [["bob"], ["bob", "eve"]].map((copyTo) => ({ text: "hi", copyTo }));
    expect((await hub.call(token, "POST /v1/people/team/messages", { messages })).code).toBe(DENIED);
    expect((await hub.call(token, "GET /v1/people/team/messages")).json["items"]).toEqual([]);
    expect((await hub.call(token, "POST /v1/people/team/messages", messages[0])).status).toBe(201);
  });

  test("is denied to a person's token, and so is an edit that would reach the copies", async () => {
    const line = "POST /v1/people/ann/messages";
    expect((await hub.call(tokenOf("ann's write"), line, { text: "hi", copyTo: ["bob"] })).code).toBe(DENIED);
    await hub.call(hub.token, line, { id: "shared", text: "hi", copyTo: ["bob"] });
    const edit = (name: string) => hub.call(tokenOf(name), "PATCH /v1/people/ann/messages/shared", { text: "new" });
    expect((await edit("ann's write")).code).toBe(DENIED);
    expect((await edit("write")).code).toBe(DENIED);
    expect((await edit("prefix")).status).toBe(200);
  });
});

test("a caller who may only write cannot read through an edit or a replay", async () => {
  const message = { id: "m", text: "first" };
  await hub.call(hub.token, "POST /v1/people/ann/messages", message);
  await hub.call(hub.token, "PATCH /v1/people/ann/messages/m", { text: "confidential" });
  for (const [name, isShown] of [["write", false] as const, ["prefix", true] as const]) {
    const edited = await hub.call(tokenOf(name), "PATCH /v1/people/ann/messages/m", { metadata: { by: name } });
    const replayed = await hub.call(tokenOf(name), "POST /v1/people/ann/messages?onConflict=skip", message);
    for (const { json, text } of [edited, replayed])
      expect([json["id"], text.includes("confidential")]).toEqual(["m", isShown]);
  }
});

describe("sending", () => {
  const message = { account: "sandbox", to: "ann", text: "first" };

  test("needs every account of a batch, and does not reveal which accounts exist", async () => {
    await hub.call(hub.token, "PUT /v1/accounts/second", { type: "sandbox" });
    for (const account of ["second", "unknown"]) {
      const messages = [
        { ...message, to: "batch" },
        { ...message, account },
      ];
      expect((await hub.call(tokenOf("send"), "POST /v1/messages", { messages })).code).toBe(DENIED);
    }
    expect((await hub.call(hub.token, "GET /v1/people/sandbox:batch/messages")).json["items"]).toEqual([]);
  });

  test("is denied to the token of the recipient", async () => {
    const token = await hub.personToken("sandbox:ann", { verbs: ALL });
    expect((await hub.call(token, "POST /v1/messages", message)).code).toBe(DENIED);
  });

  test("does not serve as a read when it is repeated", async () => {
    const send = (token: string) => hub.call(token, "POST /v1/messages", { ...message, id: "sent" });
    expect((await send(tokenOf("send"))).json["text"]).toBe("first");
    await hub.call(hub.token, "PATCH /v1/people/sandbox:ann/messages/sent", { text: "confidential" });
    const { json, text } = await send(tokenOf("send"));
    expect([json["id"], json["account"], text.includes("confidential")]).toEqual(["sent", "sandbox", false]);
    expect((await send(hub.token)).text).toContain("confidential");
  });

  test("a hook changes no message of another account", async () => {
    const report = (account: string, fields: object) =>
      hub.call(hub.token, `POST /v1/hooks/${account}`, { messages: [{ from: "shared", channelId: "1", ...fields }] });
    await hub.call(hub.token, "PUT /v1/accounts/third", { type: "sandbox" });
    await report("third", { text: "kept" });
    await report("sandbox", { text: "changed", edited: true });
    await report("sandbox", { deleted: true });
    const { json } = await hub.call(hub.token, "GET /v1/people/sandbox:shared/messages?conversation=third");
    expect(json["items"]).toMatchObject([{ text: "kept" }]);
  });
});

test("an administrator sees the content of a failed message only with permission to read its person", async () => {
  await hub.call(hub.token, "POST /v1/messages", { account: "sandbox", to: "unreachable", text: "confidential" });
  const failed = async (name: string) =>
    (await hub.call(tokenOf(name), "GET /v1/accounts/sandbox/failed")).json["items"] as Fields[];
  await expect.poll(() => failed("root")).toMatchObject([{ text: "confidential" }]);
  const [seen] = await failed("admin");
  expect([seen?.["status"], seen?.["error"], seen?.["text"]]).toEqual(["failed", { reason: "unreachable" }, undefined]);
});

test("a token has no verb that its creator lacks, and a bounded lifetime", async () => {
  const create = (name: string, body: object) => hub.call(tokenOf(name), "POST /v1/people/ann/tokens", body);
  expect((await create("read", { verbs: ["read", "write"] })).code).toBe(DENIED);
  expect((await create("write", { verbs: ["write"] })).status).toBe(201);
  for (const body of [{ ttlSeconds: 604_801 }, { ttlSeconds: 0 }, { verbs: ["admin"] }, { verbs: [] }, { sub: "bob" }])
    expect((await create("root", body)).code).toBe("CONCORD_INVALID_ARGUMENT");
  const before = Date.now();
  const expiresMs = Date.parse((await create("read", {})).json["expiresAt"] as string);
  expect(expiresMs).toBeGreaterThanOrEqual(before + 3_600_000);
  expect(expiresMs).toBeLessThanOrEqual(Date.now() + 3_601_000);
});

test("only a person's token may be in the URL", async () => {
  const list = (token: string) => hub.call(undefined, `GET /v1/people/ann/messages?token=${token}`);
  expect((await list(tokenOf("ann's read"))).status).toBe(200);
  expect((await list(tokenOf("anna's all"))).code).toBe(DENIED);
  expect((await list(hub.token)).code).toBe("CONCORD_TOKEN_INVALID");
});

test("a range of keys and a name outside ASCII are permitted exactly", async () => {
  const token = await hub.user("ranges", "read hub/person/b hub/person/d", "read hub/person/Åse");
  const statuses = [];
  for (const name of ["azz", "b", "czz", "d", "Åse", "Ase"])
    statuses.push((await hub.call(token, `GET /v1/people/${encodeURIComponent(name)}/messages`)).status);
  expect(statuses).toEqual([403, 200, 200, 403, 200, 403]);
});

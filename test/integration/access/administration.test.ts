/** These tests enable auth on one cluster, and then administer it over REST and with the command line. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { processIo, runProgram } from "../../../node/cli/program.ts";
import { AdminClient, type CreatedToken, type Permission } from "../../../node/client/index.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { type CommandResult, runCommand } from "../../support/command.ts";
import { ServerCluster, STEADY_LEADER } from "../../support/server-cluster.ts";
import { temporaryFolder } from "../../support/folder.ts";

const TIMEOUT_MS = 60_000;
const directory = temporaryFolder();
let cluster: ServerCluster;
let rootToken = "";

beforeAll(async () => {
  cluster = await ServerCluster.start(SILENT_LOGGER, [STEADY_LEADER]);
});

afterAll(() => cluster.stop());

function concord(line: string, { token = rootToken, stdin = "" } = {}): Promise<CommandResult> {
  const file = join(directory, crypto.randomUUID());
  writeFileSync(file, token);
  const env = token === "" ? {} : { CONCORD_TOKEN_FILE: file };
  return runCommand([...line.split(" "), `--timeout=${TIMEOUT_MS}`], {
    endpoints: cluster.urls.join(","),
    env,
    stdin: Buffer.from(stdin),
  });
}

async function ok(...command: Parameters<typeof concord>): Promise<string> {
  const { status, out, err } = await concord(...command);
  expect(status, err).toBe(0);
  return out;
}

async function failure(...command: Parameters<typeof concord>): Promise<string> {
  const { status, err } = await concord(...command);
  expect(status).not.toBe(0);
  return err;
}

async function rest(
  line: string,
  body?: object | string,
  { token = rootToken, headers = {}, member = 1 } = {},
): Promise<{ status: number; headers: Headers; json: Record<string, unknown> }> {
  const [method = "", path = ""] = line.split(" ");
  const response = await fetch(`${cluster.urls[member]!}${path}`, {
    method,
    headers: {
      "content-type": "application/json",
      ...(token === "" ? {} : { authorization: `Bearer ${token}` }),
      ...headers,
    },
    body: typeof body === "object" ? JSON.stringify(body) : (body ?? null),
  });
  return {
    status: response.status,
    headers: response.headers,
    json: (await response.json()) as Record<string, unknown>,
  };
}

const statusOf = async (...request: Parameters<typeof rest>): Promise<number> => (await rest(...request)).status;
const clientOf = (token: string): AdminClient =>
  new AdminClient(cluster.urls[1]!, { credentials: { token }, timeoutMs: TIMEOUT_MS });
const logIn = async (name: string, password: string): Promise<string> =>
  (await rest("POST /api/v1/login", { name, password }, { token: "" })).json["token"] as string;

describe("enabling auth", () => {
  test("is rejected while it would lock root out", async () => {
    expect((await rest("GET /api/v1/me")).json).toEqual({
      auth: "off",
      withoutAuth: { keys: true, capabilities: ["monitor", "compact", "backup", "operate", "access", "audit"] },
      roles: [],
      permissions: [],
      capabilities: [],
    });
    expect(await ok("raise-version")).toBe("OK, the machine version is 3\n");
    expect(await failure("auth enable")).toContain("concord user add root");
    await ok("user add root --no-password");
    await ok("token create root --roles=");
    expect(await failure("auth enable")).toContain("would lock it out");
    rootToken = (await ok("token create root")).trim();
  });

  test("lists the denials that any member has recorded, and prompts for confirmation", async () => {
    await ok("auth observe");
    // A stored login is not sent to the other members, so the command reads their lists without a credential.
    expect(await statusOf("GET /admin/v1/auth/observations", undefined, { token: "" })).toBe(200);
    expect(await ok("auth status")).toContain("No member has seen");
    await rest("GET /admin/v1/auth", undefined, { member: 2 });
    expect(await statusOf("PUT /api/v1/kv/a", "1", { token: "", member: 2 })).toBe(200);
    expect(await failure("auth enable")).toMatch(
      /\(nobody\) +127\.0\.0\.1 +write +1 .* c +node +write key "a"\nNext: [^]*add --yes/,
    );
    const anonymous = (...argv: string[]) =>
      runCommand([...argv, `--timeout=${TIMEOUT_MS}`], { endpoints: cluster.urls[0] });
    const looked = await anonymous("auth", "status");
    expect(looked.out).toMatch(/ key "a"\nAdministration .* for \(nobody\) from 127\.0\.0\.1\. Log in first/);
    for (const argv of [["status"], ["user", "list"]]) await anonymous(...argv);
    expect(await anonymous("auth", "status")).toEqual(looked);
    await anonymous("get", "flags/", "--prefix");
    expect(await ok("auth status")).toMatch(/concord-kv \(\S+\) +read prefix "flags\/"\n/);

    let reported = "";
    const responding = (response: string): Promise<number> => {
      const report = (text: string | Uint8Array): void => void (reported += String(text));
      const io = {
        ...processIo({ CONCORD_ENDPOINTS: cluster.urls[0] }),
        stdout: report,
        stderr: report,
        terminal: () => Readable.from([response]),
      };
      return runProgram(["auth", "enable", `--timeout=${TIMEOUT_MS}`], { version: "", groups: [], io });
    };
    expect(await responding("\n")).toBe(130);
    expect((await rest("GET /admin/v1/auth")).json).toEqual({ mode: "observe" });
    expect(await responding("y\n")).toBe(0);
    expect(reported).toContain("Commands now require credentials\nNext: concord login");
    expect(await failure("auth observe")).toContain("gives every client access to all keys");
    expect((await rest("GET /admin/v1/auth", undefined, { token: "" })).json).toEqual({ mode: "on" });
  });
});

describe("REST", () => {
  test("a 401 says how to authenticate, even for a txn that touches no key [C1]", async () => {
    const missing = await rest("POST /api/v1/txn", {}, { token: "" });
    expect([missing.status, missing.headers.get("www-authenticate")]).toEqual([401, 'Bearer realm="concord"']);
    const wrong = await rest("GET /admin/v1/users/nobody", undefined, { token: "wrong" });
    expect(wrong.headers.get("www-authenticate")).toContain('error="invalid_token"');
    expect(wrong.json["next"]).toContain("concord login");
  });

  test.each([
    ["POST /api/v1/login", '{"name": "a", "password": 7654321}'],
    ["POST /api/v1/login", "name=a&password=7654321"],
    ["PUT /api/v1/me/password", '"7654321"'],
    ["PUT /admin/v1/users/a", '{"roles": "7654321"}'],
    ["PUT /admin/v1/users/a", `{"roles": [], "password": '7654321'}`],
  ])("%s does not echo the password in %s", async (line, body) => {
    const { status, json } = await rest(line, body);
    expect(status).toBe(400);
    expect(JSON.stringify(json)).not.toContain("7654321");
  });

  test("a user has an ETag, exposes no hash, and keeps its password if the field is omitted", async () => {
    const put = "PUT /admin/v1/users/ann";
    const isNew = { headers: { "if-none-match": "*" } };
    const { json, headers } = await rest(put, { roles: [], password: "first" }, isNew);
    const etag = headers.get("etag")!;
    expect(json).toEqual({
      name: "ann",
      roles: [],
      subjects: [],
      hasPassword: true,
      disabled: false,
      requestsPerSecond: 0,
      epoch: Number(JSON.parse(etag)),
    });
    expect((await rest("GET /admin/v1/users/ann", undefined, { member: 2 })).json).toEqual(json);
    expect(await statusOf(put, { roles: [] }, isNew)).toBe(412);
    const isSame = { headers: { "if-match": etag } };
    const racing = await Promise.all([0, 1, 2].map((member) => statusOf(put, { roles: [] }, { ...isSame, member })));
    expect(racing.sort()).toEqual([200, 412, 412]);
    expect(await statusOf("DELETE /admin/v1/users/ann", undefined, isSame)).toBe(412);
    const token = await logIn("ann", "first");
    expect((await rest("GET /api/v1/me", undefined, { token })).json).toMatchObject({ auth: "on", user: "ann" });
  });

  test("users can manage only their own tokens and logins [C16] [C48]", async () => {
    const token = await logIn("ann", "first");
    await using ann = clientOf(token);
    const own = await ann.access.ownTokens.create({});
    expect(await ann.access.ownTokens.list()).toEqual([{ ...own, token: undefined }]);
    const ofRoot = `/api/v1/me/tokens/${rootToken.split("_")[1]!}`;
    for (const [line, status, body] of [
      [`GET ${ofRoot}`, 404],
      [`DELETE ${ofRoot}`, 404],
      [`POST ${ofRoot}/rotate`, 404, { overlapSeconds: 0 }],
      ["GET /api/v1/me/tokens?user=root", 403],
      ["POST /api/v1/me/tokens", 403, { user: "root" }],
      ["GET /admin/v1/tokens", 403],
      ["GET /admin/v1/users/nobody", 403],
      ["GET /admin/v1/can?user=root&action=backup", 403],
      ["PUT /admin/v1/users/ann", 403, { roles: ["root"] }],
      ["POST /admin/v1/users/root/logout", 403],
      ["POST /admin/v1/users/ann/logout", 200],
      ["GET /api/v1/me", 401],
    ] as const)
      expect(await statusOf(line, body, { token }), line).toBe(status);
    expect(await statusOf("POST /api/v1/me/tokens", {}, own)).toBe(403);
    expect(await statusOf(`DELETE /api/v1/me/tokens/${own.id}`, undefined, own)).toBe(200);
  });

  test("permissions are returned in the format that requests use, and are combined across roles", async () => {
    await using root = clientOf(rootToken);
    const { access } = root;
    const permissions: Permission[] = [
      { verbs: ["read"], keyText: "a", rangeEndText: "f" },
      { verbs: ["write"], key: "/wA=" },
      { verbs: ["write"], key: "/v8=", prefix: true },
      { verbs: ["delete"], keyText: "", prefix: true },
    ];
    await access.putRole("a/ü +", { permissions });
    expect((await access.role("a/ü +")).permissions).toEqual(permissions);
    await access.putRole("f", { permissions: [{ verbs: ["read"], keyText: "f", prefix: true }] });
    await access.putUser("both", { roles: ["f", "a/ü +"] });
    const by = async (keys: object): Promise<string[]> =>
      (await access.can({ user: "both", action: "read", ...keys })).roles;
    expect(await by({ key: "c", rangeEnd: "g" })).toEqual(["a/ü +", "f"]);
    expect(await by({ key: "c", rangeEnd: "h" })).toEqual([]);
    expect(await by({ key: "f" })).toEqual(["f"]);
    expect(await by({ action: "write", key: Uint8Array.of(255, 0) })).toEqual(["a/ü +"]);
    for (const keys of [{ prefix: true }, { keyText: "" }, { keyText: "z", rangeEndText: "a" }])
      expect(await statusOf("PUT /admin/v1/roles/bad", { permissions: [{ verbs: ["read"], ...keys }] })).toBe(400);
  });

  test("lists are paginated and sorted by name", async () => {
    expect((await rest("GET /admin/v1/users?limit=1")).json).toMatchObject({ items: [{ name: "ann" }], cursor: "ann" });
    const { json } = await rest("GET /admin/v1/users?limit=2&cursor=ann");
    expect(json).toMatchObject({ items: [{ name: "both" }, { name: "root" }] });
    expect(json).not.toHaveProperty("cursor");
  });

  test("a rotated token inherits the lifetime, and the old token is never extended", async () => {
    await using root = clientOf(rootToken);
    const { tokens } = root.access;
    const after = ({ createdAt }: CreatedToken, seconds: number): string =>
      new Date(Date.parse(createdAt) + 1000 * seconds).toISOString();
    const first = await tokens.create({ user: "both", roles: ["f"], description: "job", ttlSeconds: 9000 });
    const second = await tokens.rotate(first.id, { overlapSeconds: 3000 });
    expect(second).toMatchObject({ user: "both", roles: ["f"], description: "job", expiresAt: after(second, 9000) });
    expect((await tokens.get(first.id)).expiresAt).toBe(after(second, 3000));
    expect((await rest("GET /api/v1/me", undefined, first)).json).toMatchObject({ tokenId: first.id, roles: ["f"] });
    await tokens.rotate(second.id, { overlapSeconds: 99_000 });
    expect((await tokens.get(second.id)).expiresAt).toBe(second.expiresAt);
    await tokens.rotate(first.id, { overlapSeconds: 0 });
    expect(await statusOf("GET /api/v1/me", undefined, first)).toBe(401);
  });
});

describe("the command line", () => {
  test("grants an application access to its keys", async () => {
    await ok("role add orders");
    await ok("role grant-permission orders read,write,delete orders/ --prefix");
    await ok("user add web --no-password --roles orders");
    const token = await ok("token create web --expires 90d");
    expect(await ok("auth can web write orders/17")).toBe("yes, by the role orders\n");
    expect(await concord("auth can web backup")).toMatchObject({ status: 1, out: "no\n" });
    await ok("role grant-permission orders read flags/");
    expect(await concord("auth can web read flags/a")).toMatchObject({
      status: 1,
      out: "no\n",
      err: expect.stringMatching(
        /The role orders allows:[^]*"orders\/"[^]*key "flags\/" covers only that key.*--prefix/,
      ),
    });
    await ok("role revoke-permission orders flags/");
    await ok("put orders/17 new", { token });
    expect(await failure("put other new", { token })).toContain("CONCORD_PERMISSION_DENIED");
    expect(await ok("token list", { token })).toMatch(/^ID .*\n\w{12} +web .*\n$/);
    expect(await failure(`token revoke ${token}`)).not.toContain(token.trim());
    expect(await ok(`token rotate ${token.split("_")[1]!} --overlap 1d`)).toMatch(/^cnc_\w+\n$/);
    expect((await concord(`token revoke ${token.split("_")[1]!}`, { token })).err).toContain("revoked the credential");
  });

  test("loses none of several concurrent changes", async () => {
    const grants = [
      "permission orders read orders/ --prefix",
      "permission orders readwrite /go= --base64",
      "permission orders read x --from-key",
      "capability orders monitor,backup",
    ];
    await Promise.all(grants.map((grant) => ok(`role grant-${grant}`)));
    await ok("role revoke-permission orders x --from-key");
    await ok("role revoke-capability orders backup");
    expect((await ok("role get orders")).trim().replace(/ +/g, " ").split("\n ").sort()).toEqual([
      "The role orders allows:",
      "monitor",
      'read prefix "orders/"',
      "read,write,delete key base64:/go=",
    ]);
  });

  test.each([
    ["user add web --no-password", "CONCORD_USER_EXISTS"],
    ["user add bob", "No password was given"],
    ["user add bob:secret", "has a colon"],
    ["user grant-role web nothing", "concord role list"],
    ["user revoke-role web root", "CONCORD_ROLE_NOT_GRANTED"],
    ["user disable root", "CONCORD_ROOT_REQUIRED"],
    ["role add orders", "CONCORD_ROLE_EXISTS"],
    ["role grant-permission orders list a", "expected one of read"],
    ["role revoke-permission orders orders/", "CONCORD_PERMISSION_NOT_GRANTED"],
    ["token create web --expires 0", "expected a duration"],
    ["token create web --roles root", "CONCORD_ROLE_NOT_GRANTED"],
    ["auth can web read", "needs a key"],
  ])("rejects %s", async (line, why) => {
    expect(await failure(line)).toContain(why);
  });

  test("reads passwords from standard input", async () => {
    await ok("user passwd web", { stdin: "first\n" });
    const changed = await concord("user passwd web --user web:first", { stdin: "first\nsecond\n" });
    expect(changed.err).toContain("revoked the credential");
    await ok("user get web --user web:second");
    await ok("user logout web");
  });

  test("changes one attribute of a user and keeps the others", async () => {
    await ok("user disable web");
    await ok("user limit web 50");
    await ok("user grant-role web f");
    expect(await ok("user list")).toMatch(/web +disabled +yes +50\/s +f,orders +-\n/);
    expect((await concord("auth can web monitor")).out).toBe("no, the user is disabled\n");
    await ok("user enable web");
    await ok("user revoke-role web f");
    await ok("role delete orders");
    expect(await ok("user passwd web --no-password")).toMatch(/web +enabled +no +50\/s +- +-\n/);
    await ok("user delete web");
    expect(await ok("token list")).not.toContain("web");
  });

  test("keeps root's last password or token", async () => {
    const id = rootToken.split("_")[1]!;
    await ok("user passwd root --no-password");
    const { items } = (await rest("GET /admin/v1/tokens?user=root")).json as { items: { id: string }[] };
    for (const other of items) if (other.id !== id) await ok(`token revoke ${other.id}`);
    expect(await failure(`token revoke ${id}`)).toContain("root's last password or token");
    expect(await statusOf(`DELETE /api/v1/me/tokens/${id}`)).toBe(409);
    expect(await failure("user disable root")).toContain("This would lock root out");
  });

  test("disables auth, and enables it again by force", async () => {
    await ok("auth disable");
    await ok(`token revoke ${rootToken.split("_")[1]!}`);
    await ok("role list", { token: "" });
    expect(await ok("auth enable --force", { token: "" })).toBe("OK. Auth is on\n");
  });
});

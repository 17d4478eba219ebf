import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from "jose";
import { type HubSettings, startHub } from "../../hub/server.ts";
import { jsonLogger } from "../../common/observability/log.ts";
import { runCommand } from "../support/command.ts";

export type Fields = Record<string, unknown>;

/** Sends one request. A stream is closed as soon as its headers have arrived. */
export async function send(url: string, token: string | undefined, line: string, body?: unknown, headers = {}) {
  const [method = "", path = ""] = line.split(" ");
  const response = await fetch(url + path, {
    method,
    headers: { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }), ...headers },
    body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body),
  });
  const type = response.headers.get("content-type") ?? "";
  const text = type.includes("event-stream") ? ((await response.body?.cancel()) ?? "") : await response.text();
  const json = (type.includes("json") ? JSON.parse(text) : {}) as Fields;
  return { status: response.status, headers: response.headers, text, json, code: json["code"] };
}

/** A whole hub in this process. Without `dataDir`, it has a temporary directory that closing removes. */
export async function securedHub(settings: Partial<HubSettings> = {}) {
  const dataDir = settings.dataDir ?? (await mkdtemp(join(tmpdir(), "hub-")));
  const log: Fields[] = [];
  const logger = jsonLogger({ level: "debug", stream: { write: (line) => log.push(JSON.parse(line) as Fields) } });
  const defaults = { flushAfter: 300_000, encryption: "on", partitions: 2, prefix: "hub/", auth: "on" } as const;
  const listen = { host: "127.0.0.1", port: 0 };
  const hub = await startHub({ ...defaults, listen, personRate: 0, ...settings, dataDir }, {}, logger);
  const root = hub.rootTokenFile === undefined ? "" : (await readFile(hub.rootTokenFile, "utf8")).trim();
  const call = (token: string | undefined, line: string, body?: unknown, headers = {}) =>
    send(hub.url, token, line, body, headers);

  /** Runs a command as root against the hub's store, and returns its output. */
  async function concord(line: string): Promise<string> {
    const argv = [...line.split(" "), "--token-file", hub.rootTokenFile ?? ""];
    const { status, out, err } = await runCommand(argv, { endpoints: hub.storeUrl });
    if (status !== 0) throw new Error(`concord ${line}: ${err}`);
    return out.trim();
  }

  return {
    ...hub,
    dataDir,
    log,
    root,
    call,
    concord,
    /** Creates a user with a role of the same name, and returns a token. A grant is like `read hub/admin`. */
    async user(name: string, ...grants: string[]) {
      await concord(`role add ${name}`);
      for (const grant of grants) await concord(`role grant-permission ${name} ${grant}`);
      await concord(`user add ${name} --no-password --roles ${name}`);
      return concord(`token create ${name}`);
    },
    async personToken(person: string, request: object = {}) {
      const { json } = await call(root, `POST /v1/people/${encodeURIComponent(person)}/tokens`, request);
      return json["token"] as string;
    },
    async [Symbol.asyncDispose]() {
      await hub.close();
      if (settings.dataDir === undefined) await rm(dataDir, { recursive: true });
    },
  };
}
export type SecuredHub = Awaited<ReturnType<typeof securedHub>>;

/** An OpenID provider on loopback, with discovery and a key set. */
export async function openIdProvider() {
  const keys: JWK[] = [];
  const state = { isDown: false, downloads: 0 };
  const server = createServer((request, response) => {
    if (state.isDown) return void response.writeHead(503).end();
    if (request.url === "/keys") state.downloads += 1;
    response.end(JSON.stringify(request.url === "/keys" ? { keys } : { issuer: url, jwks_uri: `${url}/keys` }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  /** Creates a key, and returns the function that signs with it. */
  async function newKey(kid: string, isPublished = true) {
    const { publicKey, privateKey } = await generateKeyPair("ES256");
    if (isPublished) keys.push({ ...(await exportJWK(publicKey)), kid });
    return (claims: JWTPayload | Fields) =>
      new SignJWT({ iss: url, exp: Math.floor(Date.now() / 1000) + 3600, ...claims })
        .setProtectedHeader({ alg: "ES256", kid })
        .sign(privateKey);
  }
  return {
    url,
    state,
    newKey,
    sign: await newKey("first"),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

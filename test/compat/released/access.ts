import type { HttpRequest } from "./apis.ts";
import { get, json, post, put } from "./http-requests.ts";

// The data that machine version 2 added, in a cluster with auth on, and the requests that show it.

const DAY = 86_400;
const ISSUER_URL = "https://login.example.org";
export const PASSWORD = "correct horse battery";
export const JWT_CLAIMS = { iss: ISSUER_URL, aud: "concord", sub: "build-bot", exp: Date.UTC(2100, 0) / 1000 };

/** Tokens that the release issued, and a JWT from its trusted issuer. They are valid only for the recorded data. */
export type Secrets = Readonly<Record<"root" | "web" | "reader" | "shop" | "revoked" | "disabled" | "jwt", string>>;

export const bearer = (token: string): Readonly<Record<string, string>> => ({ authorization: `Bearer ${token}` });

export const sentWith = (token: string, request: HttpRequest): HttpRequest => ({
  ...request,
  headers: { ...request.headers, ...bearer(token) },
});

const admin = (path: string, body: object): HttpRequest => json("PUT", `/admin/v1/${path}`, body);
const add = (keyText: string, delta: string): HttpRequest =>
  post("/api/v1/txn", { success: [{ add: { keyText, delta } }] });
const service = (name: string, env: string): HttpRequest =>
  put(`services/${name}`, JSON.stringify({ env, name }), { "content-type": "application/json" });
const where = (filter: object): string => `where=${encodeURIComponent(JSON.stringify(filter))}`;

/**
 * Returns the writes before the checkpoint.
 *
 * @param key - the issuer's public key
 */
export const accessSetup = (key: object): readonly HttpRequest[] => [
  admin("issuers/ci", { url: ISSUER_URL, audiences: ["concord"], algorithms: ["EdDSA"], keys: [key] }),
  admin("tenants/shop", { prefix: "shop/", limits: { keys: 2, bytes: 10_000, requestsPerSecond: 5000 } }),
  admin("roles/read", {
    permissions: [{ verbs: ["read"], keyText: "services/", prefix: true }],
    capabilities: ["monitor"],
  }),
  admin("roles/write", {
    permissions: [
      { verbs: ["write", "delete"], keyText: "services/a", rangeEndText: "services/m" },
      { verbs: ["read", "write"], key: "/wA=" },
    ],
  }),
  admin("users/root", { roles: ["root"] }),
  admin("users/web", { roles: ["read", "write"], password: PASSWORD, requestsPerSecond: 1000 }),
  admin("users/bot", { roles: ["read"], subjects: [`ci:${JWT_CLAIMS.sub}`] }),
  admin("users/former", { roles: ["read"] }),
  admin("roles/shop%2Fstaff", { permissions: [{ verbs: ["read", "write"], keyText: "shop/", prefix: true }] }),
  admin("users/shop%2Fclerk", { roles: ["shop/staff"] }),
  put("shop/1", "apples"),
  add("counter", "9007199254740993"),
  put(".concord/index/env", '{"prefix":"services/","path":"/env"}'),
  ...[service("api", "prod"), service("db", "test")],
];

export const TOKEN_REQUESTS: Readonly<Record<Exclude<keyof Secrets, "jwt">, object>> = {
  root: { user: "root" },
  web: { user: "web", description: "all roles" },
  reader: { user: "web", roles: ["read"], ttlSeconds: 36_500 * DAY },
  shop: { user: "shop/clerk" },
  revoked: { user: "web" },
  disabled: { user: "former" },
};

/** A program that creates a durable watch and finishes its first batch. */
export const consumerOf = (url: string): string => `
  import { connect } from "concord-kv/client";
  await using client = await connect({ endpoints: ["${url}"] });
  for await (const batch of client.consume("deploy", { prefix: "services/" }, ${JSON.stringify(CONSUMED)})) {
    await batch.done();
    break;
  }`;
export const CONSUMED = { where: { "/env": "prod" }, keepSeconds: 30 * DAY };

/** These writes follow the checkpoint, so only the log has them. */
export const accessChanges = ({ root, web, shop }: Secrets): readonly HttpRequest[] => [
  sentWith(root, admin("users/former", { roles: ["read"], disabled: true })),
  sentWith(root, add("counter", "-2")),
  sentWith(root, post("/api/v1/merge/services/api", { port: 80 }, { "content-type": "application/merge-patch+json" })),
  sentWith(web, service("cache", "prod")),
  sentWith(shop, put("shop/2", "pears")),
];

/** None of these changes a key: the writes among them are rejected. */
export const accessQuestions = ({ root, ...others }: Secrets, revision: number): readonly HttpRequest[] => [
  ...[
    ...["auth", "users", "roles", "tokens", "tenants", "issuers"].map((name) => get(`/admin/v1/${name}`)),
    get("/api/v1/kv?limit=1000"),
    get("/api/v1/indexes"),
    get(`/api/v1/kv?prefix=services%2F&${where({ "/env": "prod" })}`),
    get(`/api/v1/diff?prefix=services%2F&from=${revision}`),
    get("/api/v1/history/counter"),
  ].map((request) => sentWith(root, request)),
  get("/api/v1/kv/counter"),
  ...Object.values(others).flatMap((token) => [
    sentWith(token, get("/api/v1/me")),
    sentWith(token, get("/api/v1/kv/services/api")),
    sentWith(token, put("shop/3", "one more than the tenant may have")),
  ]),
];

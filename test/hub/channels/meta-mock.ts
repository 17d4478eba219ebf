import { createHmac } from "node:crypto";
import { MockChannel, type MockRequest, type MockResponse } from "./mock.ts";

export const graphError = (code: number, subcode?: number, status = 400): MockResponse => ({
  status,
  json: { error: { message: `(#${code}) Mock error`, type: "OAuthException", code, error_subcode: subcode } },
});

/** The behavior that Meta's channels share: tokens, signed webhooks, subscriptions and the 24-hour window. */
export abstract class MockGraph extends MockChannel {
  token = "EAAmock-access-token";
  readonly appSecret = "mock-app-secret";
  readonly verifyToken = "mock-verify-token";
  readonly appId = "900000000000001";
  /** The webhook fields of each subscribed app. */
  readonly subscriptions = new Map<string, string[]>();
  /** People whose last message is older than 24 hours. */
  readonly closedWindows = new Set<string>();
  /** The id of the phone number, Page or account. */
  abstract readonly id: string;
  /** The body for `PUT /v1/accounts/{name}`. */
  abstract readonly account: { type: string };
  #ids = 0;

  /** Handles an authorized request. `path` has no version. */
  protected abstract route(request: MockRequest, path: string): MockResponse | undefined;

  get settings() {
    const { token, appSecret, verifyToken } = this;
    return { token, appSecret, verifyToken, apiUrl: `${this.url}/v27.0` };
  }

  /** The bodies of all requests to `/messages`. */
  get sent() {
    return this.requests.filter(({ path }) => path.endsWith("/messages")).map(({ fields }) => fields);
  }

  /** Returns a signed request for the account's hook. Like Meta, it escapes everything but ASCII. */
  hook(json: unknown) {
    const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
    const body = Buffer.isBuffer(json) ? json : Buffer.from(JSON.stringify(json).replace(/[^ -~]/g, escape));
    const signature = createHmac("sha256", this.appSecret).update(body).digest("hex");
    return { headers: { "content-type": "application/json", "x-hub-signature-256": `sha256=${signature}` }, body };
  }

  protected newId(prefix: string): string {
    return `${prefix}${String(++this.#ids)}`;
  }

  protected handle(request: MockRequest): MockResponse {
    const isBearer = request.headers.authorization === `Bearer ${this.token}`;
    if (!isBearer && request.query.get("access_token") !== this.token) return graphError(190, 463, 401);
    const path = request.path.replace(/^\/(v27\.0\/)?/, "");
    if (path === "app") return { json: { id: this.appId } };
    if (path === this.id) return { json: { id: this.id } };
    if (!path.endsWith("/subscribed_apps")) return this.route(request, path) ?? graphError(100, 33);
    if (request.method === "GET") return { json: { data: [...this.subscriptions].map((app) => this.listed(...app)) } };
    this.subscriptions.set(this.appId, (request.fields["subscribed_fields"] as string | undefined)?.split(",") ?? []);
    return { json: { success: true } };
  }

  protected listed(id: string, fields: string[]): unknown {
    return { id, subscribed_fields: fields };
  }
}

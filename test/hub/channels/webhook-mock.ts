import { randomBytes, randomUUID } from "node:crypto";
import { Webhook } from "standardwebhooks";
import { MockChannel, type MockRequest, type MockResponse } from "./mock.ts";

/** The service behind a `webhook` account. It verifies and signs with the reference library. */
export class MockService extends MockChannel {
  readonly secret = `whsec_${randomBytes(24).toString("base64")}`;
  readonly #signer = new Webhook(this.secret);

  /** The body for `PUT /v1/accounts/{name}`. */
  get account() {
    return { type: "webhook", url: `${this.url}/send`, secret: this.secret };
  }

  /** Returns a signed request for the account's hook. */
  hook(json: unknown, id: string = randomUUID(), time = new Date()) {
    const body = Buffer.isBuffer(json) ? json : Buffer.from(JSON.stringify(json));
    const headers = {
      "content-type": "application/json",
      "webhook-id": id,
      "webhook-timestamp": String(Math.floor(time.getTime() / 1000)),
      "webhook-signature": this.#signer.sign(id, time, body),
    };
    return { headers, body };
  }

  protected handle(request: MockRequest): MockResponse {
    try {
      this.#signer.verify(request.body, request.headers as Record<string, string>);
    } catch {
      return { status: 401 };
    }
    const channelId = `out-${this.requests.length}`;
    this.show(this.recipientOf(request), { channelId, text: request.fields["text"] as string | undefined, request });
    return { json: { channelId } };
  }

  protected recipientOf({ fields }: MockRequest): string {
    return String(fields["address"]);
  }

  protected rateLimited(seconds: number): MockResponse {
    return { status: 429, headers: { "retry-after": String(seconds) } };
  }
}

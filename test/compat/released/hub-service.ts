import { Webhook } from "standardwebhooks";
import { MockChannel, type MockRequest, type MockResponse } from "../../hub/channels/mock.ts";
import { until } from "../../support/wait.ts";
import { SLOW } from "./program.ts";

/** Recorded accounts and endpoints contain this port, so it can never change. */
const PORT = 21_480;
export const SERVICE_URL = `http://127.0.0.1:${PORT}`;
/** The same secret is in each release's `hub/secret.txt`. */
export const SECRET = `whsec_${Buffer.from("a secret for recorded releases").toString("base64")}`;

/** The server that recorded accounts and endpoints call. It lists what it receives by path, such as `/send`. */
export class HubService extends MockChannel {
  /** Waits for the port, which another test run may be using. */
  static open(): Promise<HubService> {
    const service = new HubService();
    return until(() => service.start(PORT), SLOW);
  }

  protected handle(request: MockRequest): MockResponse {
    const path = this.recipientOf(request);
    if (path === undefined) return { status: 503 };
    if (path !== "/page" && !isSigned(request)) return { status: 401 };
    const { text } = (request.fields["data"] ?? request.fields) as { readonly text?: string };
    this.show(path, { channelId: "accepted", text, request });
    return { json: { channelId: `out-${text}` } };
  }

  /** Other paths belong to Telegram and Meta, whose accounts are only configured. */
  protected recipientOf({ path }: MockRequest): string | undefined {
    return ["/send", "/page", "/events", "/failures"].includes(path) ? path : undefined;
  }

  protected rateLimited(): MockResponse {
    return { status: 429 };
  }
}

function isSigned({ body, headers }: MockRequest): boolean {
  try {
    new Webhook(SECRET).verify(body, headers as Record<string, string>);
    return true;
  } catch {
    return false;
  }
}

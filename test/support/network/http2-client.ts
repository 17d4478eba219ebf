import { once } from "node:events";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type SecureClientSessionOptions,
} from "node:http2";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";

export interface Http2Result {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** One HTTP/2 connection that lasts until the test ends. */
export class Http2Client {
  readonly session: ClientHttp2Session;

  constructor(url: string, options: SecureClientSessionOptions = {}) {
    this.session = connect(url, options).on("error", () => undefined);
    onTestFinished(() => this.session.destroy());
  }

  /** Starts a request such as `GET /health`, and leaves its body open if the method has one. */
  open(line: string, headers: OutgoingHttpHeaders = {}): ClientHttp2Stream {
    const [, method, path] = /^(\S+) (.*)$/.exec(line) ?? [];
    return this.session.request({ ":method": method, ":path": path, ...headers }).on("error", () => undefined);
  }

  send(line: string, body?: string | Buffer, headers: OutgoingHttpHeaders = {}): Promise<Http2Result> {
    const stream = this.open(line, headers);
    if (!stream.writableEnded) stream.end(body);
    return resultOf(stream);
  }

  /** Resolves when the server has processed everything that was sent before. */
  async roundTrip(): Promise<void> {
    if (this.session.connecting) await once(this.session, "connect");
    // A ping overtakes queued frames, so only the second one is certain to follow them.
    for (let pings = 0; pings < 2; pings += 1) await new Promise((resolve) => this.session.ping(resolve));
  }
}

export async function resultOf(stream: ClientHttp2Stream): Promise<Http2Result> {
  const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
  const body = await buffer(stream.iterator({ destroyOnReturn: false }));
  return { status: Number(headers[":status"]), headers, text: body.toString() };
}

/** Reads a stream until its text contains `expected`, and returns that text. */
export async function readUntil(stream: ClientHttp2Stream, expected: string): Promise<string> {
  let text = "";
  for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    text += chunk.toString();
    if (text.includes(expected)) return text;
  }
  throw new Error(`The stream ended without "${expected}": ${text.slice(0, 200)}`);
}

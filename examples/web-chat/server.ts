// Serves a page with the widget, and gives each visitor a token for their own conversation. See docs/hub/web-chat.md.
import { createHash, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "concord-kv/hub";

const { HUB_URL = "http://127.0.0.1:8480", HUB_TOKEN, PORT = "3000", TOKEN_SECONDS = "900" } = process.env;
const hub = await connect({ url: HUB_URL, token: HUB_TOKEN });

const page = await readFile(new URL("index.html", import.meta.url), "utf8");
// The widget does not need this. A page without a bundler imports it to build its own chat on `hub.chat`.
const client = await readFile(new URL("hub.browser.js", import.meta.resolve("concord-kv/hub")));

/** Returns the name of the visitor's history. Your application would use the user who has signed in. */
function personOf(request: IncomingMessage, response: ServerResponse): string {
  const secret =
    /(?:^|; )visitor=([\w-]{43})(?:;|$)/.exec(request.headers.cookie ?? "")?.[1] ??
    randomBytes(32).toString("base64url");
  // Add `Secure` when the page is served over HTTPS.
  response.setHeader("Set-Cookie", `visitor=${secret}; Path=/; Max-Age=2592000; HttpOnly; SameSite=Lax`);
  // Staff and tokens show the name, so it must not reveal the cookie.
  return `web:${createHash("sha256").update(secret).digest("hex").slice(0, 32)}`;
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const send = (type: string, body: string | Buffer) => response.writeHead(200, { "Content-Type": type }).end(body);
  const route = `${request.method} ${request.url?.split("?")[0]}`;
  if (route === "GET /")
    send("text/html; charset=utf-8", page.replace("{HUB_URL}", encodeURI(HUB_URL.replace(/\/$/, ""))));
  else if (route === "GET /hub.js") send("text/javascript", client);
  else if (route === "POST /token" && request.headers["sec-fetch-site"] !== "cross-site") {
    const token = await hub.createToken(personOf(request, response), {
      verbs: ["read", "post"],
      conversations: ["support"],
      ttlSeconds: Number(TOKEN_SECONDS),
    });
    send("application/json", JSON.stringify(token));
  } else response.writeHead(404).end();
}

const server = createServer((request, response) => {
  serve(request, response).catch((error: unknown) => {
    console.error(error);
    response.writeHead(503).end();
  });
});
server.on("error", (error) => {
  console.error(`The web chat cannot use the port ${PORT}: ${error.message}. Choose another`);
  process.exit(1);
});
server.listen(Number(PORT), "127.0.0.1", () => {
  console.log(`Web chat: http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});

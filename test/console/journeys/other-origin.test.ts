import { createServer } from "node:http";
import { expect, test } from "vitest";
import { fencedBlocks, textOf } from "../../repository/documents.ts";
import { ConsoleCluster } from "../support/cluster.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { listening } from "../support/proxy.ts";
import { WAIT_MS } from "../support/tabs.ts";

const KEY = "flags/dark-mode";
const PAGE = '<!doctype html><output></output><script type="module" src="page.js"></script>';
const openProfile = useBrowser();

test("the example in docs/develop/browsers.md watches a key from another origin with auth on, and resumes", async () => {
  const files = new Map([["/", PAGE]]);
  const serve = () =>
    listening(
      createServer(({ url = "" }, response) => {
        response.writeHead(200, { "content-type": url === "/" ? "text/html" : "text/javascript" }).end(files.get(url));
      }),
    );
  const [allowed, other] = [`http://localhost:${await serve()}`, `http://localhost:${await serve()}`];
  await using cluster = await ConsoleCluster.start({ auth: true, flags: [`--console-origins=${allowed}`] });
  await cluster.addUser("page", { permissions: [{ verbs: ["read"], keyText: "flags/", prefix: true }] });
  const newToken = () => cluster.admin.access.tokens.create({ user: "page", ttlSeconds: 600 });
  const first = await newToken();
  files.set("/token", first.token);

  const [main] = fencedBlocks("docs/develop/browsers.md", "js").map(({ code }) => code);
  const member = cluster.members.urls[2]!;
  files.set("/watch.js", textOf("examples/watch.js"));
  files.set("/page.js", main!.replace("http://127.0.0.1:2379", member));
  files.set("/auth.js", 'export const getToken = async () => (await fetch("/token")).text();');

  const profile = await openProfile();
  const page = await profile.context.newPage();
  const output = page.locator("output");
  await page.goto(allowed);
  await sees(output, /^not set$/);
  const displayed = await output.evaluateHandle((element) => {
    const texts: string[] = [];
    new MutationObserver((records) => {
      for (const { addedNodes } of records) texts.push(addedNodes[0]?.textContent ?? "");
    }).observe(element, { childList: true });
    return texts;
  });
  await cluster.client.put(KEY, "on: ü");
  await sees(output, /^on: ü$/);

  // The member ends the stream of a revoked token, and the page continues with the next one.
  files.set("/token", (await newToken()).token);
  const reconnected = page.waitForRequest((request) => "last-event-id" in request.headers());
  await cluster.admin.access.tokens.revoke(first.id);
  await reconnected;
  await cluster.client.put(KEY, "new token");
  await sees(output, /^new token$/);

  await cluster.members.servers[2]!.stop();
  await cluster.client.put(KEY, "member down");
  await cluster.client.delete(KEY);
  await cluster.members.restart(2);
  await expect
    .poll(() => displayed.jsonValue(), { timeout: WAIT_MS })
    .toEqual(["on: ü", "new token", "member down", "not set"]);

  const send = (path: string, method = "GET") =>
    page.evaluate(
      ([url, method, token]) =>
        fetch(url, { method, headers: { authorization: `Bearer ${token}` } }).then(
          (response) => `${response.status} ${response.headers.get("concord-consistency")}`,
          () => "blocked",
        ),
      [member + path, method, files.get("/token")] as const,
    );
  expect(await send("/api/v1/kv?prefix=flags/")).toBe("200 strong");
  expect(await send(`/api/v1/kv/${KEY}`, "PUT")).toBe("403 null");
  expect(await send("/admin/v1/users")).toBe("blocked");

  // The page cannot read this response, but a POST without headers and body is sent without a preflight.
  const raise = `${member}/admin/v1/raise-version`;
  const blind = page.waitForResponse(raise);
  await page.evaluate(async (url) => (await fetch(url, { method: "POST", mode: "no-cors" })).type, raise);
  expect((await blind).status()).toBe(403);

  files.set("/page.js", "");
  await page.goto(other);
  expect(await send("/api/v1/kv?prefix=flags/")).toBe("blocked");
});

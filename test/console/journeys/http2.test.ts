import { expect, onTestFinished, test } from "vitest";
import { startTestServer } from "../../support/test-server.ts";
import { serverTls } from "../../support/server-tls.ts";
import { launchBrowser } from "../support/browser.ts";
import { sees } from "../support/journey.ts";

test("loads over HTTP/2 with TLS, and still connects its WebSocket", async () => {
  const { tls } = await serverTls();
  const server = await startTestServer({ tls, clientCertAuth: false, clusterUid: "" });
  onTestFinished(() => server.close());
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  const received = new Promise((resolve) => page.on("websocket", (socket) => socket.once("framereceived", resolve)));
  await page.goto(`${server.url}/console/`);
  await received;
  await sees(page.locator("body"), "Live");
  const protocols = await page.evaluate(() =>
    performance.getEntriesByType("resource").map((entry) => (entry as PerformanceResourceTiming).nextHopProtocol),
  );
  expect(new Set(protocols)).toEqual(new Set(["h2"]));
});

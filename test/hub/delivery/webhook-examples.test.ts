import { expect, test } from "vitest";
import { fencedBlocks, ROOT } from "../../repository/documents.ts";
import { Child } from "../../support/child.ts";
import { freePort } from "../../support/free-port.ts";
import { startTestHub } from "../../support/hub/hub.ts";

// The Python example needs an interpreter with its packages, so it runs only if CONCORD_TEST_PYTHON names one.
const PYTHON = process.env["CONCORD_TEST_PYTHON"];
const EXAMPLES = [
  { language: "js", program: process.execPath, args: ["--eval", fencedBlocks("docs/hub/webhooks.md", "js")[0]!.code] },
  ...(PYTHON === undefined ? [] : [{ language: "python", program: PYTHON, args: ["examples/webhook_receiver.py"] }]),
];

test.each(EXAMPLES)("the $language example of the manual replies", async ({ program, args }) => {
  await using hub = await startTestHub();
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/events`;
  const { secret } = await hub.delivery.endpoints.put("example", { url });
  const env = { WEBHOOK_SECRET: secret, HUB_URL: hub.url, TOKEN: hub.token, PORT: String(port) };
  await using _ = new Child(program, args, { cwd: ROOT, env });
  const forge = () => fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: "{}" });
  await expect.poll(forge, { interval: 50 }).toMatchObject({ status: 401 });
  await hub.call(hub.token, "POST /v1/hooks/sandbox", { messages: [{ from: "ann", text: "Grüße" }] });
  await expect
    .poll(async () => (await hub.engine.list("sandbox:ann")).items)
    .toMatchObject([{ text: "You wrote: Grüße", status: "read" }, { text: "Grüße" }]);
});

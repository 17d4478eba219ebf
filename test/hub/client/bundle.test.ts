import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";
import { expect, test } from "vitest";
import * as browser from "../../../hub/client/browser.ts";
import * as node from "../../../hub/client/index.ts";

const PAGE = `
import { connect } from ${JSON.stringify(join(import.meta.dirname, "../../../hub/client/browser.ts"))};
connect({ url: "/hub" }).then((hub) => console.log(hub.chat("support")));
`;

test("a page with a chat is below 20 KB compressed, and needs nothing of Node.js", async () => {
  const page = {
    name: "page",
    resolveId: (id: string) => (id === "page" ? id : undefined),
    load: (id: string) => (id === "page" ? PAGE : undefined),
  };
  await using bundle = await rolldown({ input: "page", platform: "browser", plugins: [page] });
  const { output } = await bundle.generate({ minify: true });
  const [{ code, imports, moduleIds }] = output;
  expect([output.length, imports, moduleIds.filter((id) => id.includes("typebox"))]).toEqual([1, [], []]);
  expect(code.match(/\bBuffer\.|\bprocess\.|\bimport\.meta|"node:/g)).toBeNull();
  expect(gzipSync(code).length).toBeLessThan(20_000);
});

test("both entries have the same exports", () => {
  expect(Object.keys(browser).sort()).toEqual(Object.keys(node).sort());
});

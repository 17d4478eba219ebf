import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { openApiDocument } from "../../hub/api/openapi.ts";
import { ROUTES } from "../../hub/api/routes.ts";
import { IS_DEEP } from "../support/depth.ts";
import { startTestHub } from "../support/hub.ts";

const run = promisify(execFile);
const GENERATOR = (process.env["PATH"] ?? "")
  .split(delimiter)
  .map((folder) => join(folder, "openapi-python-client"))
  .find((path) => existsSync(path));

interface Schema {
  readonly properties?: object;
  readonly anyOf?: readonly Schema[];
}
interface Content {
  readonly content?: Record<string, { readonly schema: Schema }>;
}
interface Operation {
  readonly operationId: string;
  readonly requestBody?: Content;
  readonly responses: Record<string, Content>;
}

test("every body has a media type that client generators know, and every model has a name", () => {
  const { paths } = openApiDocument(ROUTES) as { paths: Record<string, Record<string, Operation>> };
  for (const { operationId, requestBody = {}, responses } of Object.values(paths).flatMap((path) =>
    Object.values(path),
  ))
    for (const { content } of [requestBody, ...Object.values(responses)]) {
      const [first] = Object.entries(content ?? {});
      if (first === undefined) continue;
      const [type, { schema }] = first;
      expect(type, operationId).toMatch(/^(text\/.+|application\/(octet-stream|(problem\+)?json))$/);
      const fieldCounts = (schema.anyOf ?? [schema]).map(({ properties = {} }) => Object.keys(properties).length);
      expect(Math.max(...fieldCounts), operationId).toBeLessThanOrEqual(schema.anyOf === undefined ? 1 : 0);
    }
});

test.runIf(IS_DEEP && GENERATOR !== undefined)("openapi-python-client generates a working client", async () => {
  await using hub = await startTestHub();
  const folder = join(hub.dataDir, "client");
  const flags = ["--url", `${hub.url}/openapi.json`, "--output-path", folder, "--fail-on-warning"];
  expect((await run(GENERATOR!, ["generate", ...flags])).stderr).toBe("");
  // The generator's own Python has the packages that its clients need.
  const python = /^#!(\S+)/.exec(readFileSync(GENERATOR!, "utf8"))![1]!;
  const script = join(import.meta.dirname, "openapi-client.py");
  const { stdout } = await run(python, [script, hub.url, hub.token], { env: { PYTHONPATH: folder } });
  expect(stdout.trim().split("\n")).toEqual([
    "account shop active 50",
    "accounts ['sandbox', 'shop']",
    "endpoint active whsec_ 204",
    "file map.png image/png 256 True",
    "sent 202 sandbox:ann accepted",
    "replayed true True",
    "batch ['4711', 'unreachable']",
    "problem CONCORD_NOT_FOUND",
    "failed ['unreachable']",
    "list [('On its way', 'read')]",
    "export True",
  ]);
});

import { join } from "node:path";
import { expect, test } from "vitest";
import { openApiDocument } from "../../../hub/api/openapi.ts";
import { ROUTES } from "../../../hub/api/routes.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { hasPython, PythonClient } from "../../support/python.ts";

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

test.runIf(hasPython())("openapi-python-client generates a working client", async () => {
  await using hub = await startTestHub();
  using client = new PythonClient();
  await client.generate(`${hub.url}/openapi.json`);
  expect(await client.python([join(import.meta.dirname, "python-client.py"), hub.url, hub.token])).toEqual([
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

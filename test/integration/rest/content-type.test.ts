import { describe, expect, test } from "vitest";
import type { History, Row, TxnAnswer } from "../../../node/contract/rest.ts";
import { CONTENT_TYPE_MAX } from "../../../node/contract/rest-limits.ts";
import type { RestTester } from "../../support/rest-tester.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const PATH = "/api/v1/kv/k";

describe("the content type of a value, over REST", () => {
  const server = serverForEach();
  const rest = restForEach(server);

  const put = (type: string | undefined, body = "v"): ReturnType<RestTester["connection"]["call"]> => {
    const headers = type === undefined ? {} : { "content-type": type };
    return rest.connection.call({ method: "PUT", path: PATH, headers, body: Buffer.from(body) });
  };
  const bare = async (): Promise<Readonly<Record<string, unknown>>> =>
    (await rest.connection.call({ method: "GET", path: PATH, headers: { accept: "application/octet-stream" } }))
      .headers;

  test("is taken from the PUT, and is returned with the raw value", async () => {
    await put("text/html; charset=utf-8", "<b>");
    expect(await rest.get<Row>(PATH)).toMatchObject({ valueText: "<b>", contentType: "text/html; charset=utf-8" });
    const headers = await bare();
    expect(headers["content-type"]).toBe("text/html; charset=utf-8");
    expect(headers["content-security-policy"]).toContain("sandbox");
  });

  test.each([undefined, "application/octet-stream", "application/x-www-form-urlencoded"])(
    "%s is not stored as a content type",
    async (type) => {
      await put("text/plain");
      await put(type);
      expect(await rest.get<Row>(PATH)).not.toHaveProperty("contentType");
      expect((await bare())["content-type"]).toBe("application/octet-stream");
    },
  );

  test("is stored per version, and is kept in the history", async () => {
    await put("text/plain", "1");
    await put("application/json", "2");
    const { items } = await rest.get<History>("/api/v1/history/k");
    expect(items.map(({ contentType }) => contentType)).toEqual(["application/json", "text/plain"]);
  });

  test("is supported in bulk requests and txns", async () => {
    await rest.post("/api/v1/bulk/put", {
      items: [{ keyText: "k", valueText: "{}", contentType: "application/json" }],
    });
    expect(await rest.get<Row>(PATH)).toMatchObject({ contentType: "application/json" });
    const txn = {
      success: [
        { put: { keyText: "k", valueText: "x", contentType: "a/b", previous: true } },
        { get: { keyText: "k" } },
      ],
    };
    const { results } = await rest.post<TxnAnswer>("/api/v1/txn", txn);
    expect(results).toMatchObject([
      { put: { previous: { contentType: "application/json" } } },
      { get: { items: [{ contentType: "a/b" }] } },
    ]);
  });

  test("is rejected if it is too long or not ASCII, and nothing is written", async () => {
    for (const type of ["a".repeat(CONTENT_TYPE_MAX + 1), "te\u00e9xt"])
      await expect(put(type)).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
    const items = [{ keyText: "k", valueText: "v", contentType: "a\n" }];
    expect((await rest.rejection("POST", "/api/v1/bulk/put", { items })).code).toBe("CONCORD_INVALID_ARGUMENT");
    expect((await rest.rejection("GET", PATH)).code).toBe("CONCORD_KEY_NOT_FOUND");
  });
});

import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { startTestHub } from "../../support/hub/hub.ts";
import { Prng } from "../../support/prng.ts";
import { DENIED, useHub } from "./support.ts";

const hub = useHub();
const CONTENT = Buffer.from(new Prng("file").bytes(2_300_000));
const SIZE = CONTENT.length;

test("a download has ranges and an ETag", async () => {
  const { id } = await hub.root.upload("ann", new Blob([CONTENT]), { name: "film.mp4" });
  async function get(headers: Record<string, string>) {
    const response = await hub.server.fetch("GET", `/v1/people/ann/files/${id}`, { headers });
    return Object.assign(response, { content: Buffer.from(await response.arrayBuffer()) });
  }
  const random = new Prng("ranges");
  const edges = [0, 1, 2 ** 16 - 1, 2 ** 16, 2 ** 20 - 1, 2 ** 20, 2 ** 21, SIZE - 1];
  for (const first of edges) {
    const last = random.pick(edges.filter((each) => each >= first));
    const { status, headers, content } = await get({ range: `bytes=${first}-${last}` });
    expect([status, headers.get("content-range")]).toEqual([206, `bytes ${first}-${last}/${SIZE}`]);
    expect(content.equals(CONTENT.subarray(first, last + 1))).toBe(true);
  }
  expect((await get({ range: "bytes=-5" })).content).toEqual(CONTENT.subarray(-5));
  expect((await get({ range: `bytes=${SIZE}-` })).status).toBe(416);
  const etag = (await get({ range: "bytes=0-0" })).headers.get("etag")!;
  expect((await get({ "if-none-match": etag })).status).toBe(304);
  for (const headers of [
    { range: "bytes=5-", "if-range": '"other"' },
    { range: "pages=1" },
    { range: "bytes=0-1,9-10" },
  ])
    expect((await get(headers)).content.length).toBe(SIZE);
  await hub.root.deleteFile("ann", id);
  expect((await get({ "if-none-match": etag })).status).toBe(404);
});

test("a forwarded file needs read on its source, and outlasts it", async () => {
  const { id } = await hub.root.upload("bob", new Blob([CONTENT]), { name: "film.mp4", type: "video/mp4" });
  await expect((await hub.as("eve", ["read", "write"])).forwardFile("eve", { from: "bob", id })).rejects.toMatchObject(
    DENIED,
  );
  const copy = await hub.root.forwardFile("cy", { from: "bob", id });
  await hub.root.erase("bob");
  expect(copy).toMatchObject({ name: "film.mp4", type: "video/mp4", bytes: SIZE });
  expect((await buffer((await hub.root.download("cy", copy.id)).content)).equals(CONTENT)).toBe(true);
});

test("reading never uses up a person's right to send", async () => {
  await using at = await startTestHub({ personRate: 2 });
  const token = await at.personToken("ann", { verbs: ["read", "post"] });
  const statuses = async (count: number, line: string, body?: object) =>
    (await Promise.all(Array.from({ length: count }, () => at.call(token, line, body))))
      .map(({ status }) => status)
      .sort();
  expect((await statuses(21, "GET /v1/people/ann/messages")).slice(-2)).toEqual([200, 429]);
  expect(await statuses(3, "GET /v1/people/ann/search?search=a")).toEqual([200, 200, 429]);
  expect(await statuses(3, "POST /v1/people/ann/messages", { text: "Hi" })).toEqual([201, 201, 429]);
});

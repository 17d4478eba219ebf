import { Value } from "typebox/value";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { BackupDestination } from "../../../operator/api/v1alpha1/backup.ts";
import { FakeBucket } from "../../../test/support/aws/fake-bucket.ts";
import { isDenied, isMissing } from "../location.ts";
import { Bucket } from "./bucket.ts";
import { s3Folder, s3Location } from "./location.ts";

const MIB = 1 << 20;
let bucket: FakeBucket;

beforeEach(async () => {
  bucket = await FakeBucket.open();
});

afterEach(() => bucket.close());

async function* bytes(length: number): AsyncGenerator<Uint8Array> {
  for (let left = length; left > 0; left -= MIB) {
    await Promise.resolve();
    yield Buffer.alloc(Math.min(left, MIB), left / MIB);
  }
}

/** The function of `node:stream/consumers` goes through a Blob, which is much slower. */
const buffer = async (chunks: AsyncIterable<Uint8Array>): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(chunks));
const whole = async (length: number): Promise<Buffer> => buffer(bytes(length));

describe("an S3 object", () => {
  test("is uploaded in one request if small and in parts if large, and can be read back", async () => {
    // Buckets with Object Lock require a checksum on every upload.
    bucket.isLocked = true;
    for (const [length, requests] of [
      [5, 1],
      [16 * MIB, 4],
      [33 * MIB, 6],
    ] as const) {
      bucket.requests.length = 0;
      const location = await s3Location("s3://bucket/a/b.snap", bucket.env);
      await location.write(bytes(length));
      expect(bucket.requests).toHaveLength(requests);
      expect((await buffer(await location.read())).equals(await whole(length))).toBe(true);
      await location.remove();
      await location.remove();
      await expect(location.read()).rejects.toMatchObject({ code: "CONCORD_FILE_FAILED" });
    }
  });

  test.each([
    ["is missing", "a", /^GET hub/, isMissing],
    ["exists", "ab", /^GET hub/, isDenied],
    ["cannot be listed", "a", /^GET/, isDenied],
  ])("that gets 403 counts as missing only if a listing lacks it: it %s", async (_, name, denied, expected) => {
    const folder = await s3Folder("s3://bucket/hub/", bucket.env);
    await folder.location("ab").write(bytes(5));
    bucket.answers = (request) =>
      denied.test(request) ? [403, "<Error><Code>AccessDenied</Code></Error>"] : undefined;
    await expect(folder.location(name).read()).rejects.toSatisfy(expected);
    await expect(folder.readEnd(name, 2)).rejects.toSatisfy(expected);
  });

  test("exists even if the response to the last upload request was lost", async () => {
    let lost = 0;
    bucket.breaks = (request, isDone) => isDone && request.startsWith("COMPLETE") && (lost += 1) === 1;
    const location = await s3Location("s3://bucket/large", bucket.env);
    await location.write(bytes(17 * MIB));
    expect(lost).toBe(2);
    expect((await buffer(await location.read())).equals(await whole(17 * MIB))).toBe(true);
  });

  test("exists if completion succeeds after an error inside a 200 response", async () => {
    const error = "<Error><Code>InternalError</Code><Message>We had a bad day</Message></Error>";
    let failures = 0;
    bucket.answers = (request) =>
      request.startsWith("COMPLETE") && (failures += 1) === 1 ? [200, `\n \n${error}`] : undefined;
    const location = await s3Location("s3://bucket/large", bucket.env);
    await location.write(bytes(17 * MIB));
    expect(failures).toBe(2);
    expect(bucket.objects.get("large")).toHaveLength(17 * MIB);
  });

  test("is reported as failed if another client aborted the upload, even if an older object has its name", async () => {
    bucket.objects.set("large", Buffer.alloc(17 * MIB));
    bucket.breaks = (request, isDone) => {
      if (request.startsWith("COMPLETE") && !isDone) bucket.endUploads();
      return false;
    };
    const location = await s3Location("s3://bucket/large", bucket.env);
    await expect(location.write(bytes(17 * MIB))).rejects.toMatchObject({ code: "CONCORD_FILE_FAILED" });
  });

  test("leaves nothing behind if its source stream fails", async () => {
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield* bytes(17 * MIB);
      throw new Error("no more");
    }
    await expect((await s3Location("s3://bucket/large", bucket.env)).write(broken())).rejects.toThrow("no more");
    expect(bucket.objects.size).toBe(0);
    expect(bucket.uploads.size).toBe(0);
  });

  test("aborts only the abandoned uploads in its cluster's folder", async () => {
    const day = 86_400_000;
    const left = (id: string, key: string, ageMs: number) =>
      bucket.uploads.set(id, { key, startedMs: Date.now() - ageMs, parts: new Map() });
    left("old", "p/00000000000000ab/b0.snap.zst", day + 60_000);
    left("young", "p/00000000000000ab/b1.snap.zst", day / 2);
    left("other", "p/films/film.mp4", 9 * day);
    await (await s3Location("s3://bucket/p/00000000000000ab/b2.snap.zst", bucket.env)).write(bytes(17 * MIB));
    expect([...bucket.uploads.keys()]).toEqual(["young", "other"]);
  });
});

test("finds and removes objects that an earlier release wrote through an endpoint that includes the bucket", async () => {
  const endpoint = "https://bucket.s3.eu-west-1.amazonaws.com";
  expect((await Bucket.open("bucket", { ...bucket.env, AWS_ENDPOINT_URL: endpoint })).formerKey("a")).toBe("bucket/a");
  const former = vi.spyOn(Bucket.prototype, "formerKey").mockImplementation((key) => `former/${key}`);
  try {
    bucket.objects.set("former/a", Buffer.from("old"));
    const location = await s3Location("s3://bucket/a", bucket.env);
    expect((await buffer(await location.read())).toString()).toBe("old");
    await location.write(bytes(5));
    expect(await buffer(await location.read())).toHaveLength(5);
    await location.remove();
    expect(bucket.objects.size).toBe(0);
  } finally {
    former.mockRestore();
  }
});

test("a folder lists exactly the objects under its prefix, across pages", async () => {
  const folder = await s3Folder("s3://bucket/pre/fix/", bucket.env);
  expect(await folder.list()).toEqual([]);
  for (let at = 0; at < 1001; at += 1) bucket.objects.set(`pre/fix/${at}/x`, Buffer.alloc(0));
  bucket.objects.set("pre/fixed", Buffer.alloc(0));
  const names = await folder.list();
  expect(names).toHaveLength(1001);
  expect(names).toContain("7/x");
  await folder.location("7/x").write(bytes(3));
  expect(bucket.objects.get("pre/fix/7/x")).toHaveLength(3);
});

test("a bucket without a key is a folder, not an object", async () => {
  const folder = await s3Folder("s3://bucket/", bucket.env);
  await folder.location("a/b").write(bytes(3));
  expect(await folder.list()).toEqual(["a/b"]);
  await expect(s3Location("s3://bucket/", bucket.env)).rejects.toThrow(
    "has no object key, expected s3://<bucket>/<key>",
  );
});

test("names may contain special characters", async () => {
  const name = "backups (prod)/it's + 100% grün! *~/a&b=c, d;e:f@g$h";
  const folder = await s3Folder(`s3://bucket/${name}/`, bucket.env);
  await folder.location("x y/ü+1.zst").write(bytes(3));
  expect([...bucket.objects.keys()]).toEqual([`${name}/x y/ü+1.zst`]);
  expect(await folder.list()).toEqual(["x y/ü+1.zst"]);
  expect(await buffer(await folder.location("x y/ü+1.zst").read())).toHaveLength(3);
});

test("deleting succeeds if the service reports a missing key, but not a missing bucket", async () => {
  const location = await s3Location("s3://bucket/a", bucket.env);
  bucket.answers = () => [404, "<Error><Code>NoSuchKey</Code></Error>"];
  await location.remove();
  bucket.answers = () => [404, "<Error><Code>NoSuchBucket</Code></Error>"];
  await expect(location.remove()).rejects.toThrow("create the bucket");
});

test.each(["my_backups", "Legacy-Bucket", `${"a".repeat(60)}.example.com`])(
  "the bucket name %s is accepted by commands and by custom resources",
  async (name) => {
    await (await s3Location(`s3://${name}/a`, bucket.env)).write(bytes(3));
    expect(bucket.requests).toEqual([`PUT /${name}/a`]);
    expect(Value.Check(BackupDestination, { s3: { bucket: name } })).toBe(true);
  },
);

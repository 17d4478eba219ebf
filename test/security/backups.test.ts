import { once } from "node:events";
import { readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { locationOf } from "../../common/objects/locations.ts";
import { awsVariables } from "../support/aws/variables.ts";
import { FakeBucket } from "../support/aws/fake-bucket.ts";
import { temporaryFolder } from "../support/folder.ts";

// A backup must be written to the location that its owner named, and nowhere else.

const directory = temporaryFolder();

const save = async (name: string, env = {}): Promise<unknown> =>
  (await locationOf(name, env)).write(Readable.from([Buffer.from("backup")]));

test("does not follow symbolic links at the backup's path [C99] [C101]", async () => {
  const [backup, other] = [join(directory, "backup"), join(directory, "other")];
  writeFileSync(other, "other", { mode: 0o644 });
  for (const link of [backup, `${backup}.partial`]) symlinkSync(other, link);
  await save(backup);
  expect([backup, other].map((path) => readFileSync(path, "utf8"))).toEqual(["backup", "other"]);
  expect(statSync(backup).mode & 0o777).toBe(0o600);
});

test("rejects a file name that is too long [C99]", async () => {
  await expect(save(join(directory, "a".repeat(256)))).rejects.toThrow("Cannot write");
});

test("does not follow a bucket's redirect to another address [C102]", async () => {
  onTestFinished(awsVariables({}));
  const bucket = await FakeBucket.open();
  onTestFinished(() => bucket.close());
  await using redirecting = createServer(({ url = "" }, response) =>
    response.writeHead(307, { location: `${bucket.url}${url}`, connection: "close" }).end(),
  );
  await once(redirecting.listen(0, "127.0.0.1"), "listening");
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${(redirecting.address() as AddressInfo).port}`;
  await expect(save("s3://bucket/a", { ...bucket.env, AWS_ENDPOINT_URL })).rejects.toThrow("status 307");
  expect(bucket.requests).toEqual([]);
});

import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { CompleteMultipartUploadCommand } from "@aws-sdk/client-s3";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { awsVariables } from "../../../test/support/aws/variables.ts";
import { FakeBucket } from "../../../test/support/aws/fake-bucket.ts";
import { freePort, freeUrl } from "../../../test/support/free-port.ts";
import { createCa, issueCertificate } from "../../certificates/pki.ts";
import { Bucket } from "./bucket.ts";
import { download } from "./download.ts";
import { s3Folder, s3Location } from "./location.ts";
import { Retries } from "./retries.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";

const MIB = 1 << 20;
let bucket: FakeBucket;
let restoreVariables: () => void;

beforeEach(async () => {
  // The AWS SDK reads `process.env`, so the variables are reset for each test.
  restoreVariables = awsVariables({});
  bucket = await FakeBucket.open();
});

afterEach(async () => {
  restoreVariables();
  await bucket.close();
});

async function* bytes(length: number): AsyncGenerator<Uint8Array> {
  for (let left = length; left > 0; left -= MIB) {
    await Promise.resolve();
    yield Buffer.alloc(Math.min(left, MIB), left / MIB);
  }
}

describe("timeouts", () => {
  const object = Buffer.from("0123456789".repeat(100));
  const impatient = { silenceMs: 1_000, retryMs: 10_000 };

  test("limit idle time, not the duration of a download", async () => {
    bucket.objects.set("slow", object);
    bucket.sends = (response, body) => {
      void (async () => {
        for (let at = 0; at < body.length; at += 100) {
          response.write(body.slice(at, at + 100));
          await sleep(200);
        }
        response.end();
      })();
    };
    const source = await Bucket.open("bucket", bucket.env, impatient);
    expect(await buffer(await download(source, "slow"))).toEqual(object);
  });

  test("resume a download after a stall or a dropped connection", async () => {
    bucket.objects.set("cut", object);
    let began = 0;
    bucket.sends = (response, body) => {
      began += 1;
      if (began >= 3) response.end(body);
      else response.write(body.slice(0, 300), () => began === 2 && response.destroy());
    };
    const source = await Bucket.open("bucket", bucket.env, impatient);
    expect(await buffer(await download(source, "cut"))).toEqual(object);
    expect(began).toBeGreaterThanOrEqual(3);
  });

  test("allow a service time to complete a multipart upload", async () => {
    const send = vi.spyOn(Bucket.prototype, "send");
    await (await s3Folder("s3://bucket/f/", bucket.env)).location("large").write(bytes(17 * MIB));
    const timeouts = send.mock.calls.find(([command]) => command instanceof CompleteMultipartUploadCommand)?.[1];
    expect(timeouts?.silenceMs).toBeGreaterThanOrEqual(600_000);
    expect(timeouts?.retryMs).toBeGreaterThanOrEqual(600_000);
    send.mockRestore();
  });

  test("never resume a download from a different object", async () => {
    bucket.objects.set("replaced", object);
    bucket.sends = (response, body) => {
      bucket.objects.set("replaced", Buffer.alloc(1000));
      if (response.statusCode === 200) response.write(body.slice(0, 300), () => response.destroy());
      else response.end(body);
    };
    const location = await s3Location("s3://bucket/replaced", bucket.env);
    await expect(buffer(await location.read())).rejects.toMatchObject({
      code: "CONCORD_FILE_FAILED",
      message: expect.stringContaining("PreconditionFailed (412)") as string,
    });
  });
});

describe("a request is retried", () => {
  test.each([408, 429, 500, 502, 503, 504, "SlowDown", "cut"] as const)("after %s", async (failure) => {
    const failed = new Set<string>();
    const failsFirst = (request: string): boolean => {
      const isFirst = !failed.has(request);
      failed.add(request);
      return isFirst;
    };
    const slowDown = "<Error><Code>SlowDown</Code><Message>Please reduce your request rate</Message></Error>";
    if (failure === "cut") bucket.breaks = (request, isDone) => !isDone && failsFirst(request);
    else
      bucket.answers = (request) =>
        failsFirst(request) ? (failure === "SlowDown" ? [503, slowDown] : [failure, ""]) : undefined;
    // All requests share one retry policy, so two kinds of failure are enough for those of a multipart upload.
    const isMultipart = failure === 503 || failure === "cut";
    const length = isMultipart ? 17 * MIB : 100;
    const location = await s3Location("s3://bucket/b", bucket.env);
    await location.write(bytes(length));
    expect(bucket.objects.get("b")).toHaveLength(length);
    expect([...failed]).toEqual(isMultipart ? ["UPLOADS ", "BEGIN b", "PUT b", "COMPLETE b"] : ["PUT b"]);
  });

  test("for a limited time, which is shorter if the service has never responded", async () => {
    let now = 0;
    const failure = { errorType: "TRANSIENT" } as const;
    const attempts = async (hasResponded: boolean): Promise<{ readonly count: number; readonly ms: number }> => {
      now = 0;
      const retries = new Retries(100_000, { hasResponded }, () => now);
      let token = await retries.acquireInitialRetryToken();
      try {
        for (;;) {
          token = await retries.refreshRetryTokenForRetry(token, failure);
          now += token.getRetryDelay();
        }
      } catch {
        return { count: token.getRetryCount(), ms: now };
      }
    };
    const [known, unknown] = [await attempts(true), await attempts(false)];
    expect(known.ms).toBeGreaterThan(80_000);
    expect(known.ms).toBeLessThanOrEqual(100_000);
    expect(known.count).toBeLessThan(20);
    expect(unknown.ms).toBeLessThanOrEqual(5_000);
    expect(unknown.count).toBeGreaterThan(2);
  });

  test("with the service's time if the local clock is wrong", async () => {
    bucket.aheadMs = -3_600_000;
    await (await s3Location("s3://bucket/a", bucket.env)).write(bytes(3));
    expect(bucket.objects.get("a")).toHaveLength(3);
  });

  test("in the bucket's region", async () => {
    bucket.region = "eu-central-1";
    const folder = await s3Folder("s3://bucket/f/", { ...bucket.env, AWS_REGION: "eu-west-1" });
    await folder.location("a").write(bytes(3));
    expect(await folder.list()).toEqual(["a"]);
    expect(bucket.requests).toEqual(["PUT f/a", "PUT f/a", "GET "]);
  });
});

describe("an error names the cause, the endpoint, the credentials and the fix", () => {
  const failureOf = async (env: Record<string, string>): Promise<string> => {
    const location = await s3Location("s3://bucket/a", { ...bucket.env, ...env });
    return location.write(bytes(3)).then(
      () => "",
      (error: unknown) => (error as Error).message,
    );
  };
  const place = (): string => `(bucket "bucket", ${bucket.url}, region us-east-1, credentials: AWS_ACCESS_KEY_ID)`;

  test("for wrong keys", async () => {
    expect(await failureOf({ AWS_SECRET_ACCESS_KEY: "x" })).toBe(
      `Cannot write "s3://bucket/a": SignatureDoesNotMatch (403): of the test ${place()}; the secret access key does not match the access key of AWS_ACCESS_KEY_ID`,
    );
    expect(await failureOf({ AWS_ACCESS_KEY_ID: "x" })).toContain(
      "does not recognize the access key of AWS_ACCESS_KEY_ID",
    );
    await expect(s3Location("s3://bucket/a", { AWS_ACCESS_KEY_ID: "x" })).rejects.toMatchObject({
      code: "CONCORD_USAGE",
      message: "AWS_ACCESS_KEY_ID is set and AWS_SECRET_ACCESS_KEY is not: a bucket needs both",
    });
  });

  test("for a missing bucket or permission", async () => {
    bucket.answers = () => [404, "<Error><Code>NoSuchBucket</Code></Error>"];
    expect(await failureOf({})).toContain(`NoSuchBucket (404) ${place()}; create the bucket "bucket" at ${bucket.url}`);
    bucket.answers = () => [403, ""];
    expect(await failureOf({})).toContain(
      `status 403 ${place()}; the credentials (AWS_ACCESS_KEY_ID) are not permitted to do this`,
    );
  });

  test("for a wrong endpoint", async () => {
    expect(await failureOf({ AWS_ENDPOINT_URL: await freeUrl() })).toMatch(
      /ECONNREFUSED.*; nothing is listening at that address: check AWS_ENDPOINT_URL, or start the service$/,
    );
    expect(await failureOf({ AWS_ENDPOINT_URL: bucket.url.replace("http", "https") })).toMatch(
      /; the endpoint does not use TLS: try http:\/\/ instead$/,
    );
    bucket.answers = () => [200, "Welcome"];
    const folder = await s3Folder("s3://bucket/f/", bucket.env);
    await expect(folder.list()).rejects.toThrow(/is not from an S3 API: set AWS_ENDPOINT_URL/);
  });
});

test("an endpoint with a private CA is trusted through AWS_CA_BUNDLE or ca_bundle", async () => {
  const ca = await createCa({ commonName: "storage", days: 1 });
  const ipAddresses = ["127.0.0.1"];
  const leaf = await issueCertificate(ca, { commonName: "s3", days: 1, ipAddresses, usages: ["serverAuth"] });
  const directory = temporaryFolder();
  const path = join(directory, "ca.crt");
  writeFileSync(path, ca.certificate);
  const secure = await FakeBucket.open(leaf);
  try {
    await (await s3Location("s3://bucket/a", { ...secure.env, AWS_CA_BUNDLE: path })).write(bytes(3));
    expect(secure.objects.get("a")).toHaveLength(3);
    const untrusted = await s3Location("s3://bucket/a", { ...secure.env, AWS_CA_BUNDLE: "" });
    await expect(untrusted.write(bytes(3))).rejects.toThrow("not trusted: add it to AWS_CA_BUNDLE");
    const config = join(directory, "config");
    writeFileSync(config, `[profile private]\nca_bundle = ${path}\n`);
    const profile = { AWS_CONFIG_FILE: config, AWS_PROFILE: "private" };
    await (await s3Location("s3://bucket/b", { ...secure.env, ...profile })).write(bytes(3));
    expect(secure.objects.get("b")).toHaveLength(3);
    writeFileSync(path, "nothing");
    const warning = vi.spyOn(process, "emitWarning").mockReturnValue();
    await (await s3Location("s3://bucket/c", { ...bucket.env, ...profile })).write(bytes(3));
    expect(warning).toHaveBeenCalledWith(expect.stringContaining("(ca_bundle in the AWS profile) contains no PEM"));
    warning.mockRestore();
    await expect(s3Location("s3://bucket/a", { ...secure.env, AWS_CA_BUNDLE: path })).rejects.toThrow(
      `The file "${path}" (AWS_CA_BUNDLE) contains no PEM certificate`,
    );
  } finally {
    await secure.close();
  }
});

test("an https endpoint is reached through the proxy in HTTPS_PROXY", async () => {
  const requested: string[] = [];
  const proxy = createServer().listen(0, "127.0.0.1");
  proxy.on("connect", ({ url = "" }, socket) => {
    requested.push(url);
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await new Promise((resolve) => proxy.once("listening", resolve));
  const closed = `127.0.0.1:${await freePort()}`;
  const { port } = proxy.address() as AddressInfo;
  const env = { ...bucket.env, AWS_ENDPOINT_URL: `https://${closed}`, HTTPS_PROXY: `http://127.0.0.1:${port}` };
  const location = await s3Location("s3://bucket/a", env);
  await expect(location.write(bytes(3))).rejects.toMatchObject({ code: "CONCORD_FILE_FAILED" });
  expect(new Set(requested)).toEqual(new Set([closed]));
  proxy.close();
});

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { HeadObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { afterEach, beforeEach, expect, test } from "vitest";
import { awsVariables } from "../../../test/support/aws/variables.ts";
import type { Environment } from "./credentials.ts";
import { addressing, corrected, type Settings, settingsOf } from "./settings.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";

let restore: () => void;
beforeEach(() => (restore = awsVariables({})));
afterEach(() => restore());

/** Returns the URL that a request for `key` in the bucket `backups` would use, without sending it. */
async function addressOf(env: Environment, change = (settings: Settings) => settings): Promise<string> {
  const requests: string[] = [];
  const client = new S3Client({
    ...addressing(change(await settingsOf("backups", env))),
    credentials: { accessKeyId: "id", secretAccessKey: "secret" },
    maxAttempts: 1,
    requestHandler: {
      handle: ({ protocol, hostname, port, path }: Readonly<Record<string, string | number | undefined>>) => {
        requests.push(`${protocol}//${hostname}${port === undefined ? "" : `:${port}`}${path}`);
        return Promise.reject(new Error("Nothing is sent"));
      },
    },
  });
  await expect(client.send(new HeadObjectCommand({ Bucket: "backups", Key: "key" }))).rejects.toThrow();
  return requests.join();
}

test("sends requests to the region's host or to the configured endpoint", async () => {
  const addresses: readonly (readonly [Environment, string])[] = [
    [{}, "https://backups.s3.us-east-1.amazonaws.com/key"],
    [{ AWS_REGION: "", AWS_DEFAULT_REGION: "eu-west-1" }, "https://backups.s3.eu-west-1.amazonaws.com/key"],
    [{ AWS_REGION: "cn-north-1" }, "https://backups.s3.cn-north-1.amazonaws.com.cn/key"],
    [{ AWS_REGION: "us-gov-west-1" }, "https://backups.s3.us-gov-west-1.amazonaws.com/key"],
    [{ AWS_ENDPOINT_URL: "http://minio:9000/" }, "http://minio:9000/backups/key"],
    [{ AWS_ENDPOINT_URL: "https://proxy.example/s3" }, "https://proxy.example/s3/backups/key"],
    [{ AWS_ENDPOINT_URL: "http://other", AWS_ENDPOINT_URL_S3: "http://minio" }, "http://minio/backups/key"],
    [{ AWS_ENDPOINT_URL: "http://minio", AWS_ENDPOINT_URL_S3: "" }, "http://minio/backups/key"],
    // A host that starts with the bucket's name counts as the bucket's own address only at Amazon.
    [{ AWS_ENDPOINT_URL: "http://backups.storage.svc:9000" }, "http://backups.storage.svc:9000/backups/key"],
    [
      { AWS_ENDPOINT_URL: "https://backups.s3.eu-west-1.amazonaws.com", AWS_REGION: "eu-west-1" },
      "https://backups.s3.eu-west-1.amazonaws.com/key",
    ],
  ];
  for (const [env, address] of addresses) expect(await addressOf(env)).toBe(address);
});

test("switches to virtual-hosted addressing if the service requires it", async () => {
  const env = { AWS_ENDPOINT_URL: "https://oss-cn-hangzhou.aliyuncs.example" };
  const rejection = { name: "SecondLevelDomainForbidden", $metadata: { httpStatusCode: 403 } };
  const change = (settings: Settings): Settings => corrected(settings, rejection) ?? settings;
  expect(await addressOf(env, change)).toBe("https://backups.oss-cn-hangzhou.aliyuncs.example/key");
  expect(corrected(change(await settingsOf("backups", env)), rejection)).toBeUndefined();
});

test("reads the region and the endpoint from the profile", async () => {
  const directory = temporaryFolder();
  const file = join(directory, "config");
  writeFileSync(
    file,
    `[profile a]\nregion = eu-north-1\n[profile b]\nregion = eu-north-1\nservices = own\n[services own]\ns3 =\n  endpoint_url = http://minio:9000\n`,
  );
  for (const [profile, address] of [
    ["a", "https://backups.s3.eu-north-1.amazonaws.com/key"],
    ["b", "http://minio:9000/backups/key"],
  ] as const) {
    const end = awsVariables({ AWS_CONFIG_FILE: file, AWS_PROFILE: profile });
    expect(await addressOf({})).toBe(address);
    end();
  }
});

test.each(["minio:9000", "//minio", "s3.example.com", "ftp://minio"])("rejects the endpoint %s", async (endpoint) => {
  await expect(settingsOf("backups", { AWS_ENDPOINT_URL: endpoint })).rejects.toMatchObject({
    code: "CONCORD_USAGE",
    message: expect.stringContaining(`(AWS_ENDPOINT_URL) is "${endpoint}", expected a URL like`) as string,
  });
});

test("puts the bucket in the host name if the variable, the profile or the service says so", async () => {
  const env = { AWS_ENDPOINT_URL: "https://storage.example" };
  const virtual = "https://backups.storage.example/key";
  expect(await addressOf({ ...env, CONCORD_S3_ADDRESSING_STYLE: "Virtual" })).toBe(virtual);
  await expect(settingsOf("backups", { CONCORD_S3_ADDRESSING_STYLE: "host" })).rejects.toThrow("expected auto");
  for (const name of ["PathStyleRequestNotAllowed", "VirtualHostDomainRequired"])
    expect(await addressOf(env, (settings) => corrected(settings, { name }) ?? settings)).toBe(virtual);

  const file = join(temporaryFolder(), "config");
  writeFileSync(file, "[default]\ns3 =\n  addressing_style = virtual\n");
  restore();
  restore = awsVariables({ AWS_CONFIG_FILE: file });
  expect(await addressOf(env)).toBe("https://storage.example/backups/key");
});

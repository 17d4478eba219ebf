import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { awsVariables } from "../../../test/support/aws/variables.ts";
import { FakeBucket } from "../../../test/support/aws/fake-bucket.ts";
import { IdentityService, type TemporaryKeys } from "../../../test/support/aws/identity-service.ts";
import { createCa, issueCertificate } from "../../certificates/pki.ts";
import { s3Folder, s3Location } from "./location.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";

const HOUR = 3_600_000;
/** Nothing listens on this port, so any request that a test does not serve fails locally. */
const NOWHERE = { HTTPS_PROXY: "http://127.0.0.1:9" };
let bucket: FakeBucket;
let identities: IdentityService;
let directory: string;
let restore: () => void;

beforeEach(async () => {
  restore = awsVariables({});
  [bucket, identities] = [await FakeBucket.open(), await IdentityService.open()];
  directory = temporaryFolder();
  bucket.keys.clear();
});

afterEach(async () => {
  restore();
  await Promise.all([bucket.close(), identities.close()]);
});

/** Returns keys that the bucket accepts. */
function allowed(id: string, endsMs = Date.now() + HOUR): TemporaryKeys {
  const keys = { id, secret: `secret of ${id}`, token: `token of ${id}`, endsMs };
  bucket.keys.set(id, keys);
  return keys;
}

function file(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, text);
  return path;
}

const save = async (env: Record<string, string>): Promise<void> => {
  const location = await s3Location("s3://bucket/a", { ...NOWHERE, AWS_ENDPOINT_URL_S3: bucket.url, ...env });
  await location.write(Readable.from([Buffer.from("abc")]));
};

/** For each source: its variables, and the requests that the identity service should receive. */
const SOURCES: Readonly<Record<string, () => readonly [env: Record<string, string>, requests: readonly string[]]>> = {
  "temporary keys in environment variables": () => {
    const { id, secret, token } = allowed("temporary");
    return [{ AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token }, []];
  },
  "environment variables, in preference to a profile": () => {
    bucket.keys.set("id", { secret: "secret" });
    return [{ AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret", AWS_PROFILE: "nobody" }, []];
  },
  "a profile": () => {
    bucket.keys.set("id", { secret: "secret" });
    const path = file("credentials", "[own]\naws_access_key_id = id\naws_secret_access_key = secret\n");
    return [{ AWS_SHARED_CREDENTIALS_FILE: path, AWS_PROFILE: "own" }, []];
  },
  "the credential process of a profile": () => {
    const { id, secret, token } = allowed("made");
    const given = { Version: 1, AccessKeyId: id, SecretAccessKey: secret, SessionToken: token };
    const path = file("config", `[default]\ncredential_process = cat ${file("keys", JSON.stringify(given))}\n`);
    return [{ AWS_CONFIG_FILE: path }, []];
  },
  "IRSA (a role for a Kubernetes token)": () => {
    identities.keys.push(allowed("role"));
    const env = {
      AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backups",
      AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "token-of-kubernetes"),
      AWS_ENDPOINT_URL_STS: identities.url,
    };
    return [env, ["POST / token-of-kubernetes"]];
  },
  "EKS Pod Identity and ECS": () => {
    identities.keys.push(allowed("pod"));
    const env = {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${identities.url}/v1/credentials`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("token", "token-of-the-pod"),
    };
    return [env, ["GET /v1/credentials token-of-the-pod"]];
  },
  "an instance (IMDSv2)": () => {
    identities.keys.push(allowed("instance"));
    const env = { AWS_EC2_METADATA_DISABLED: "false", AWS_EC2_METADATA_SERVICE_ENDPOINT: identities.url };
    const path = "/latest/meta-data/iam/security-credentials/";
    return [env, ["PUT /latest/api/token ", `GET ${path} session`, `GET ${path}role session`]];
  },
};

test("assumes a role at a service with a private CA, and suggests AWS_CA_BUNDLE if the CA is not trusted", async () => {
  const ca = await createCa({ commonName: "storage", days: 1 });
  const options = { commonName: "sts", days: 1, ipAddresses: ["127.0.0.1"], usages: ["serverAuth"] } as const;
  const sts = await IdentityService.open(await issueCertificate(ca, options));
  onTestFinished(() => sts.close());
  sts.keys.push(allowed("role"));
  const env = {
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backups",
    AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "token-of-kubernetes"),
    AWS_ENDPOINT_URL_STS: sts.url,
    NO_PROXY: "127.0.0.1",
  };
  await expect(save(env)).rejects.toThrow(/provided no credentials: [^;]*; .* not trusted: add it to AWS_CA_BUNDLE/);
  await save({ ...env, AWS_CA_BUNDLE: file("ca.crt", ca.certificate) });
  expect(bucket.objects.get("a")).toHaveLength(3);
});

describe("credentials come from", () => {
  test.each(Object.keys(SOURCES))("%s", async (name) => {
    const [env, requests] = SOURCES[name]!();
    await save(env);
    expect(bucket.objects.size).toBe(1);
    expect(identities.requests).toEqual(requests);
  });
});

describe("a long-running backup", () => {
  const pod = (): Record<string, string> => ({
    AWS_ENDPOINT_URL_S3: bucket.url,
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${identities.url}/v1/credentials`,
  });

  test("renews its credentials before they expire", async () => {
    identities.keys.push(allowed("first", Date.now() + 60_000), allowed("second"));
    const folder = await s3Folder("s3://bucket/", pod());
    await folder.list();
    // The first credentials are still valid, and the next ones are fetched in the background.
    await expect.poll(() => folder.list().then(() => identities.requests.length)).toBe(2);
    bucket.keys.delete("first");
    expect(await folder.list()).toEqual([]);
  });

  test("fetches new credentials if the bucket rejects the current ones", async () => {
    identities.keys.push(allowed("first"), allowed("second"));
    const folder = await s3Folder("s3://bucket/", pod());
    await folder.list();
    bucket.answers = () => {
      bucket.answers = () => undefined;
      return [400, "<Error><Code>ExpiredToken</Code></Error>"];
    };
    expect(await folder.list()).toEqual([]);
    expect(identities.requests).toHaveLength(2);
  });
});

describe("without credentials, the error", () => {
  test("lists the possible sources", async () => {
    await expect(save({})).rejects.toMatchObject({
      code: "CONCORD_FILE_FAILED",
      message: expect.stringMatching(
        /no credentials were found .*: set AWS_ACCESS_KEY_ID .*, or AWS_PROFILE/,
      ) as string,
    });
  });

  test("names the source that failed, and the reason", async () => {
    await expect(save({ AWS_PROFILE: "nobody" })).rejects.toThrow(/the profile "nobody" provided no credentials: /);
    const role = { AWS_ROLE_ARN: "arn:aws:iam::1:role/r", AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "t") };
    await expect(save({ ...role, AWS_PROFILE: "", AWS_ENDPOINT_URL_STS: identities.url })).rejects.toThrow(
      /the role arn:aws:iam::1:role\/r provided no credentials: /,
    );
  });
});

test("uses an SSO login", async () => {
  const { HOME } = process.env;
  identities.keys.push(allowed("person"));
  const start = "https://own.awsapps.example/start";
  mkdirSync(join(directory, ".aws/sso/cache"), { recursive: true });
  const cached = { accessToken: "login", expiresAt: new Date(Date.now() + HOUR).toISOString(), region: "eu-west-1" };
  file(`.aws/sso/cache/${createHash("sha1").update(start).digest("hex")}.json`, JSON.stringify(cached));
  const lines = [`sso_start_url = ${start}`, "sso_region = eu-west-1", "sso_account_id = 1", "sso_role_name = r"];
  const config = file("config", ["[profile person]", ...lines].join("\n"));
  process.env["HOME"] = directory;
  try {
    await save({ AWS_CONFIG_FILE: config, AWS_PROFILE: "person", AWS_ENDPOINT_URL_SSO: identities.url });
    expect(identities.requests).toEqual(["GET /federation/credentials login"]);
  } finally {
    process.env["HOME"] = HOME;
  }
});

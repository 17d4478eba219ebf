import { describe, expect, it } from "vitest";
import { accessTo } from "./destination.ts";

const bucket = { bucket: "backups", region: "eu-west-1" };

describe("a pod that uses a bucket", () => {
  it("gets its credentials and optional session token from a Secret", () => {
    const { env, serviceAccountName } = accessTo({ s3: { ...bucket, credentialsSecretRef: { name: "keys" } } });
    const key = (name: string, more = {}) => ({
      name,
      valueFrom: { secretKeyRef: { name: "keys", key: name, ...more } },
    });
    expect(env).toEqual([
      key("AWS_ACCESS_KEY_ID"),
      key("AWS_SECRET_ACCESS_KEY"),
      key("AWS_SESSION_TOKEN", { optional: true }),
      { name: "AWS_REGION", value: "eu-west-1" },
    ]);
    expect(serviceAccountName).toBeUndefined();
  });

  it("trusts the endpoint's CA", () => {
    const s3 = { bucket: "backups", endpoint: "https://minio.storage:9000", caSecretRef: { name: "minio-tls" } };
    expect(accessTo({ s3 })).toEqual({
      env: [
        { name: "AWS_ENDPOINT_URL_S3", value: "https://minio.storage:9000" },
        { name: "AWS_CA_BUNDLE", value: "/bucket-ca/ca.crt" },
      ],
      volumes: [{ name: "bucket-ca", secret: { secretName: "minio-tls" } }],
      volumeMounts: [{ name: "bucket-ca", mountPath: "/bucket-ca", readOnly: true }],
    });
  });
});

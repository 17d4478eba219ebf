import { describe, expect, it } from "vitest";
import { redactObject, redactText } from "./redact.ts";

describe("redactText", () => {
  it.each([
    ["-----BEGIN EC PRIVATE KEY-----\\nabc\\n-----END EC PRIVATE KEY----- rest", "<redacted> rest"],
    ["cut off -----BEGIN PRIVATE KEY-----\nabc", "cut off <redacted>"],
    ["Authorization: Bearer abcdefgh.ijk", "Authorization: Bearer <redacted>"],
    ['"authorization":"Basic dXNlcjpwYXNz"', '"authorization":"Basic <redacted>"'],
    ["token eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJrdWJl.c2ln", "token <redacted>"],
    ["key AKIAIOSFODNN7EXAMPLE.", "key <redacted>."],
    ["GET https://b/o?X-Amz-Signature=0f&x=1", "GET https://b/o?X-Amz-Signature=<redacted>&x=1"],
    ["from https://user:pass@example.com/a", "from https://<redacted>@example.com/a"],
    ["--s3-secret-access-key=abc --x", "--s3-secret-access-key=<redacted> --x"],
    ['{"password":"abc","user":"d"}', '{"password":"<redacted>","user":"d"}'],
    ["password: abc", "password: <redacted>"],
  ])("redacts %s", (text, redacted) => {
    expect(redactText(text)).toBe(redacted);
  });

  it.each([
    "Secret demo-client-ca is missing",
    '{"secretName":"demo-m1-tls","token":5}',
    "Basic information: https://demo-m1-0.demo-peers.default.svc:2379/",
    "a monkey=1",
  ])("keeps %s", (text) => {
    expect(redactText(text)).toBe(text);
  });
});

it("redacts values that are or may be credentials, and keeps the object's structure", () => {
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name: "demo-m1-0",
      annotations: {
        short: "stays",
        "kubectl.kubernetes.io/last-applied-configuration": '{"spec":{}}',
        packed: "x".repeat(300),
      },
      managedFields: [{ manager: "kubelet" }],
    },
    spec: {
      containers: [
        {
          args: ["--name=demo-m1", "--password", "abc", "next"],
          env: [
            { name: "MODE", value: "fast" },
            { name: "KEY", valueFrom: { secretKeyRef: { name: "s", key: "password" } } },
          ],
        },
      ],
      extra: [
        { name: "auth-token", value: "abc" },
        { name: "log-level", value: "debug" },
      ],
      volumes: [{ secret: { secretName: "demo-m1-tls" } }],
      apiKey: "abc",
    },
  };
  expect(redactObject(pod)).toEqual({
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name: "demo-m1-0",
      annotations: {
        short: "stays",
        "kubectl.kubernetes.io/last-applied-configuration": "<redacted>",
        packed: "<redacted>",
      },
    },
    spec: {
      containers: [
        {
          args: ["--name=demo-m1", "--password", "<redacted>", "next"],
          env: [
            { name: "MODE", value: "<redacted>" },
            { name: "KEY", valueFrom: { secretKeyRef: { name: "s", key: "password" } } },
          ],
        },
      ],
      extra: [
        { name: "auth-token", value: "<redacted>" },
        { name: "log-level", value: "debug" },
      ],
      volumes: [{ secret: { secretName: "demo-m1-tls" } }],
      apiKey: "<redacted>",
    },
  });
});

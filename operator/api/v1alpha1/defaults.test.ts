import { expect, it } from "vitest";
import { effectiveImage, effectiveSpec } from "./defaults.ts";

it.each([
  ["nothing", undefined, "reg:5000/concord:1@sha256:aa", "reg:5000/concord:1@sha256:aa"],
  ["a tag, which drops the previous digest", { tag: "2" }, "reg:5000/concord:1@sha256:aa", "reg:5000/concord:2"],
  ["a repository", { repository: "mine/concord" }, "concord:1", "mine/concord:1"],
  [
    "a full image reference as the repository",
    { repository: "r:5000/concord:2" },
    "concord:1@sha256:aa",
    "r:5000/concord:2",
  ],
  ["a full image reference with a digest", { repository: "concord:2@sha256:bb" }, "concord:1", "concord:2@sha256:bb"],
  ["a digest", { digest: "sha256:bb" }, "concord:1", "concord@sha256:bb"],
  ["everything", { repository: "r", tag: "3", digest: "sha256:cc" }, "concord:1", "r:3@sha256:cc"],
])("completes an image when the spec has %s", (_, image, base, expected) => {
  expect(effectiveImage(image, base)).toBe(expected);
});

it("defaults an empty spec to three members with 1 GiB volumes that are retained on deletion", () => {
  expect(effectiveSpec({}, "concord:1")).toMatchObject({
    replicas: 3,
    storage: { size: "1Gi", whenDeleted: "Retain", whenScaled: "Delete" },
    tls: { client: { renewBeforeSeconds: 30 * 86_400 } },
  });
});

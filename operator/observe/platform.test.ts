import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeCluster } from "../../test/support/fake-apiserver/index.ts";
import { Connection } from "../runtime/connection.ts";
import { RestClient } from "../runtime/rest-client.ts";
import { assignsUserIds } from "./platform.ts";

let fake: FakeCluster;
beforeEach(async () => {
  fake = await FakeCluster.open();
});
afterEach(() => fake.close());

test.each([
  ["apps", false],
  ["security.openshift.io", true],
])("with the API group %s, the platform assigns user IDs: %s", async (group, expected) => {
  fake.server.groups.push(group);
  const connection = Connection.fromString(fake.kubeconfig);
  try {
    expect(await assignsUserIds(new RestClient(connection), new AbortController().signal)).toBe(expected);
  } finally {
    connection.close();
  }
});

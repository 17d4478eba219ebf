import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeApiServer } from "../../test/support/fake-apiserver/index.ts";
import { Connection } from "../runtime/connection.ts";
import { RestClient } from "../runtime/rest-client.ts";
import { Incidents } from "./incidents.ts";
import { observeJob } from "./jobs.ts";

const RESULT = '{"file":"s3://b/k","revision":7}';

let api: FakeApiServer;
let connection: Connection;

beforeEach(async () => {
  api = new FakeApiServer();
  await api.open();
  connection = Connection.insecure(api.url);
});

afterEach(async () => {
  connection.close();
  await api.close();
});

const create = (resource: string, kind: string, name: string, metadata: object, status: object) => {
  const place = { resource, namespace: "default", name };
  api.storage.create(place, { apiVersion: "v1", kind, metadata: { name, ...metadata } }, "test");
  api.storage.patch(place, { status } as never, { status: true });
};

/** @param conditions - the Job's conditions */
function observe(terminated: object, conditions: readonly object[]) {
  const owner = { apiVersion: "v1", kind: "Owner", name: "o", uid: "u", controller: true };
  create("batch/jobs", "Job", "j", { ownerReferences: [owner] }, { conditions });
  const labels = { "batch.kubernetes.io/job-name": "j" };
  create("/pods", "Pod", "j-1", { labels }, { containerStatuses: [{ name: "snapshot", state: { terminated } }] });
  const job = { namespace: "default", name: "j", ownerUid: "u" };
  const client = new RestClient(connection);
  return observeJob({ client, incidents: new Incidents(client) }, job, new AbortController().signal);
}

test("returns a Job's result only after it has succeeded", async () => {
  expect(await observe({ exitCode: 0, message: RESULT }, [])).toMatchObject({ state: "running", message: "" });
  api.storage.delete({ resource: "batch/jobs", namespace: "default", name: "j" });
  api.storage.delete({ resource: "/pods", namespace: "default", name: "j-1" }, {}, false);
  const complete = [{ type: "Complete", status: "True" }];
  expect(await observe({ exitCode: 0, message: RESULT }, complete)).toMatchObject({
    state: "succeeded",
    message: RESULT,
  });
});

test("reports why the last attempt failed while a Job retries", async () => {
  const job = await observe({ exitCode: 1, message: "concord: there is no such object\n" }, []);
  expect(job).toMatchObject({ state: "running", message: "concord: there is no such object" });
});

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeApiServer } from "../../test/support/fake-apiserver/index.ts";
import { Connection } from "../runtime/connection.ts";
import { RestClient } from "../runtime/rest-client.ts";
import { Incidents } from "./incidents.ts";
import { ShipperClient } from "./shipper-client.ts";

const CLUSTER = { name: "demo", namespace: "default", uid: "u" };
const ADDRESS = { resource: "/pods", namespace: "default", name: "demo-shipper-0" };
const REPORT = { clusterId: "a", to: { revision: 7, timeMs: 1 }, fault: "" };

let api: FakeApiServer;
let connection: Connection;
let shipper: Server;
let status: number;

beforeEach(async () => {
  api = new FakeApiServer();
  await api.open();
  connection = Connection.insecure(api.url);
  status = 200;
  shipper = createServer((_, response) => response.writeHead(status).end(JSON.stringify(REPORT)));
  shipper.listen(0, "127.0.0.1");
  await once(shipper, "listening");
});

afterEach(async () => {
  shipper.close();
  connection.close();
  await api.close();
});

const condition = (type: string, isTrue: boolean) => ({ type, status: isTrue ? "True" : "False" });

const SET = { apiVersion: "apps/v1", kind: "StatefulSet", name: "demo-shipper", uid: "s" };
const STATEFUL_SET = { metadata: { name: SET.name, uid: SET.uid, creationTimestamp: "2026-01-01T00:00:00Z" } };

function observer() {
  const client = new RestClient(connection);
  const api = new ShipperClient(client, new Incidents(client), (shipper.address() as AddressInfo).port);
  return () => api.observe(CLUSTER, STATEFUL_SET, new AbortController().signal);
}

/** Sets the pod that the API server returns. */
function setPod(state: object, owner = SET): void {
  if (api.storage.get(ADDRESS) === undefined) {
    const ownerReferences = [{ ...owner, controller: true }];
    const metadata = { name: ADDRESS.name, namespace: ADDRESS.namespace, ownerReferences };
    api.storage.create(ADDRESS, { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: "node-1" } }, "test");
  }
  api.storage.patch(ADDRESS, { status: { podIP: "127.0.0.1", ...state } }, { status: true });
}

test("reads the shipper's recovery window, and keeps its last report", async () => {
  const observe = observer();
  setPod({ containerStatuses: [{ name: "shipper", state: { running: {} } }] });
  expect(await observe()).toMatchObject({
    pod: { nodeName: "node-1" },
    problem: "",
    report: REPORT,
    lastReport: REPORT,
  });
  status = 503;
  expect(await observe()).toMatchObject({ report: undefined, lastReport: REPORT });
});

test("considers a node unreachable when Kubernetes, not the kubelet, marks the pod unready", async () => {
  const observe = observer();
  setPod({ conditions: [condition("Ready", false), condition("ContainersReady", true)] });
  expect(await observe()).toMatchObject({ pod: { isNodeSilent: true } });
  setPod({ conditions: [condition("Ready", false), condition("ContainersReady", false)] });
  expect(await observe()).toMatchObject({ pod: { isNodeSilent: false } });
});

test("reports why a pod cannot be created, and ignores a pod with another owner", async () => {
  const event = { resource: "/events", namespace: "default", name: "e" };
  const about = { involvedObject: { uid: SET.uid }, type: "Warning", reason: "FailedCreate", message: "no quota" };
  api.storage.create(event, { apiVersion: "v1", kind: "Event", metadata: { name: "e" }, ...about }, "test");
  setPod({}, { ...SET, uid: "of somebody else" });
  expect(await observer()()).toMatchObject({ pod: undefined, report: undefined, problem: "FailedCreate: no quota" });
});

test("reports why a pod is not running", async () => {
  const waiting = { reason: "CreateContainerConfigError", message: 'secret "s3" not found' };
  setPod({ containerStatuses: [{ name: "shipper", state: { waiting } }] });
  expect(await observer()()).toMatchObject({ problem: 'CreateContainerConfigError: secret "s3" not found' });
});

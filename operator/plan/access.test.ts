import { expect, test } from "vitest";
import { NOBODY } from "../../node/contract/nobody.ts";
import { newCluster, NOW, runningCluster, waitingReport } from "../../test/support/operator/observed.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import { contentHash } from "../resources/hash.ts";
import { bootstrapAuth } from "./access.ts";
import { isDecisive } from "./actions.ts";
import type { MemberReport, Observed } from "./observed.ts";
import { plan } from "./plan.ts";
import { conditionOf } from "./status/condition-list.ts";

const UPGRADED = { machineVersionMax: 2, auth: { mode: "off", certificates: { optional: false } } } as const;
const withUsers = (mode: "off" | "on") =>
  ({
    machineVersion: 2,
    machineVersionMax: 2,
    auth: { mode, certificates: { user: "demo-client", optional: true } },
  }) as const;
const ON = { access: { mode: "On" } } as const;
const OFF = { access: { mode: "Off" } } as const;
const OPTIONAL = { tls: { client: { clientAuthentication: "Optional" } } } as const;

const three = (spec: ConcordClusterSpec, report: Partial<MemberReport>, third = report): Observed =>
  runningCluster({ replicas: 3, ...spec }, [1, 2, 3], { 1: { report }, 2: { report }, 3: { report: third } });
const decision = (observed: Observed) => plan(observed, NOW).actions.find(isDecisive);

test.each([
  [{}, UPGRADED, "on"],
  [OPTIONAL, UPGRADED, "on"],
  [{ ...OPTIONAL, ...OFF }, UPGRADED, undefined],
  [{ ...OPTIONAL, ...ON }, UPGRADED, "on"],
  [ON, {}, undefined],
])("a new cluster with %j and the bootstrap member %j is granted auth %s", (spec, report, mode) => {
  expect(bootstrapAuth(newCluster(spec).cluster, { ...waitingReport(1), ...report })?.mode).toBe(mode);
});

test.each([{}, UPGRADED, withUsers("off"), withUsers("on")])("an empty spec leaves %j unchanged", (report) => {
  expect(decision(three({}, report))).toBeUndefined();
});

test("assigns the certificate user only when auth is first turned on", () => {
  expect(decision(three(ON, UPGRADED))).toHaveProperty("auth", withUsers("on").auth);
  expect(decision(three(ON, withUsers("off")))).toHaveProperty("auth.certificates", { optional: true });
});

test("waits until all members are upgraded before changing auth", () => {
  expect(plan(three(ON, {}), NOW).blocked?.message).toContain("Upgrade them with spec.image");
  expect(decision(three(ON, UPGRADED, {}))).toBeUndefined();
});

test("keeps auth on while older pods may accept clients without a certificate", () => {
  const before = three({ ...OPTIONAL, ...OFF }, withUsers("on"));
  const spec = { replicas: 3, access: { mode: "Off" } } as const;
  expect(decision({ ...before, cluster: { ...before.cluster, spec } })?.type).not.toBe("setAuth");
  expect(decision(three(spec, withUsers("on")))?.type).toBe("setAuth");
});

const healthOf = (observed: Observed) => conditionOf(plan(observed, NOW).status.conditions, "Healthy");
const isOpening = (observed: Observed) => JSON.stringify(plan(observed, NOW).actions).includes("client-cert-optional");

test("optional certificates open no cluster unless the spec names such a mode", () => {
  expect(
    [OPTIONAL, { ...OPTIONAL, ...ON }, { ...OPTIONAL, ...OFF }].map((spec) => isOpening(newCluster(spec))),
  ).toEqual([false, false, true]);
  const closed = three(OPTIONAL, UPGRADED);
  expect(isOpening(closed)).toBe(false);
  expect(healthOf(closed)).toMatchObject({ status: "False", reason: "AccessModeNotSet" });
});

test("a cluster that an earlier operator has opened keeps its pods, and is unhealthy until the spec names its mode", () => {
  const named = three({ ...OPTIONAL, ...OFF }, UPGRADED);
  const open = {
    ...named,
    cluster: { ...named.cluster, spec: { replicas: 3, ...OPTIONAL } },
    statefulSets: named.statefulSets.map((each) => ({ ...each, isCertificateOptional: true })),
  };
  expect([decision(open), isOpening(open)]).toEqual([undefined, true]);
  expect(conditionOf(plan(open, NOW).status.conditions, "Ready")?.status).toBe("True");
  expect(healthOf(open)).toMatchObject({ status: "False", reason: "AccessModeNotSet" });
  expect(healthOf(open)?.message).toContain("anyone who reaches the cluster");
  expect(healthOf(named)?.status).toBe("True");
});

test("a cluster keeps its fallback until the spec decides, and then rejects unknown certificates", () => {
  const [old, reject] = [withUsers("on"), { access: { unknownCertificates: "Reject" } } as const];
  expect(healthOf(three({}, old))).toMatchObject({ status: "False", reason: "UnknownCertificatesAllowed" });
  expect(healthOf(three({ access: { unknownCertificates: "Allow" } }, old))?.status).toBe("True");
  const auth = { mode: "on", certificates: { user: NOBODY, optional: true } } as const;
  expect(decision(three(reject, old))).toMatchObject({
    auth: { certificates: { rejectUnknown: true } },
    formerFallback: "demo-client",
  });
  expect(plan(three(reject, { ...old, version: "0.6.0" }), NOW).blocked?.invariant).toBe("SupportedVersion");
  expect([decision(three(reject, { ...old, auth })), healthOf(three({}, { ...old, auth }))?.status]).toEqual([
    undefined,
    "True",
  ]);
});

test("reports a rejected auth change, and lets a rolling update proceed until the next retry", () => {
  const rejected = (retry: boolean, change: ConcordClusterSpec = {}): Observed => {
    const { cluster, ...rest } = three(ON, UPGRADED);
    const rejection = { kind: "", name: "", hash: contentHash(withUsers("on").auth), message: "no room", retry };
    return {
      ...rest,
      cluster: { ...cluster, spec: { ...cluster.spec, ...change } },
      rejections: [{ ...rejection, reason: "AuthRefused" }],
    };
  };
  const update = { podTemplate: { metadata: { annotations: { edit: "1" } } } };
  expect(plan(rejected(false), NOW).blocked?.message).toContain("no room");
  expect(plan(rejected(false, update), NOW).status.conditions).toContainEqual(
    expect.objectContaining({ type: "Progressing", reason: "RollingUpdate" }),
  );
  expect(decision(rejected(true, update))?.type).toBe("setAuth");
});

test.each([
  [1, "demo-admin-tls"],
  [2, "demo-backup-tls"],
])("at machine version %i, the shipper uses %s", (machineVersion, name) => {
  const { cluster, ...rest } = three({ continuousBackup: { destination: { s3: { bucket: "b" } } } }, UPGRADED);
  const { actions } = plan({ ...rest, cluster: { ...cluster, status: { ...cluster.status, machineVersion } } }, NOW);
  expect(JSON.stringify(actions)).toContain(`"secretName":"${name}"`);
});

test("an operation raises the machine version once all members support it", () => {
  const ordered = (observed: Observed): Observed => {
    const spec = { clusterRef: { name: "demo" }, raiseMachineVersion: {} };
    const operation = { ...observed.cluster, uid: "raise", spec, status: {} };
    const status = plan({ ...observed, operations: [operation] }, NOW).operations[0]?.status ?? {};
    return { ...observed, operations: [{ ...operation, status }] };
  };
  expect(decision(ordered(three({}, UPGRADED, {})))).toBeUndefined();
  expect(decision(ordered(three({}, UPGRADED)))?.type).toBe("raiseVersion");
  expect(JSON.stringify(plan(ordered(three({}, withUsers("off"))), NOW).operations)).toContain(
    "The machine version is 2",
  );
});

test("a cluster that is restored from one that rejects unknown certificates first gets the user of its own", () => {
  const auth = { mode: "on", certificates: { user: NOBODY, optional: true }, unknownNames: [] } as const;
  const report = { ...withUsers("on"), auth };
  const restored = three({ bootstrap: { restore: { backupRef: { name: "other" } } } }, report);
  const certificates = { user: "demo-client", optional: true, rejectUnknown: true };
  expect(decision(restored)).toHaveProperty("auth", { mode: "on", certificates });
  const { status } = plan(restored, NOW);
  expect([status.access, conditionOf(status.conditions, "Ready")?.status]).toEqual([undefined, "False"]);

  const created = { ...restored, clientUserCreatedIn: status.clusterID };
  const restarted = { ...restored, cluster: { ...restored.cluster, status: plan(created, NOW).status } };
  expect(restarted.cluster.status.access).toEqual({ mode: "On", unknownCertificates: "Reject" });
  expect([created, restarted, three({}, report)].map(decision)).toEqual([undefined, undefined, undefined]);
});

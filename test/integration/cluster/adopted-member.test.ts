import { expect, onTestFinished, test } from "vitest";
import { LOGGER_OFF } from "../../../node/api/embed/options.ts";
import { type Assembled, openMember } from "../../../node/assembly.ts";
import { TcpTransport } from "../../../node/transport/tcp/transport.ts";
import { CLUSTER, close, identity, startMember } from "../../conformance/transport.suite.ts";

// The member under test has been adopted by a cluster, but has not received any state yet. The cluster is a silent
// transport, so that this phase lasts.

async function waitingMember(): Promise<Assembled> {
  const address = ["http://127.0.0.1:0"];
  const assembled = await openMember({
    name: "m2",
    dataDir: undefined,
    listenPeerUrls: address,
    advertisePeerUrls: address,
    clientUrls: [],
    initialCluster: [],
    initialClusterState: "existing",
    token: "token",
    clusterUid: "",
    heartbeatMs: 50,
    electionTimeoutMs: 300,
    logEntriesKept: 10_000,
    quotaBytes: 1 << 20,
    compressValuesOver: 0,
    limits: { keyBytesMax: 1 << 16, valueBytesMax: 1 << 16, operationsMax: 128, nestingMax: 16 },
    autoCompaction: { mode: "off" },
    peerTls: undefined,
    logger: LOGGER_OFF,
    onFatal: (error) => {
      throw error;
    },
  });
  onTestFinished(() => assembled.close());
  return assembled;
}

test("a newly added member reports that it is a learner before it has received any configuration", async () => {
  const { member, node } = await waitingMember();
  expect(node.info()).toMatchObject({ state: "waiting", role: "follower", clusterId: "" });
  const create = (): TcpTransport => new TcpTransport({ listenUrls: [], identity: identity(1), logger: LOGGER_OFF });
  const cluster = await startMember({ create }, identity(1));
  onTestFinished(() => close(cluster.transport));
  const { transport } = member;
  const urls = transport instanceof TcpTransport ? transport.urls : [];
  cluster.transport.setPeers([{ id: member.memberId, name: "m2", urls }]);
  await expect.poll(() => node.info().clusterId).toBe(CLUSTER);
  expect(node.info()).toMatchObject({ state: "recovering", role: "learner", members: [], appliedIndex: 0 });
  expect(node.header().role).toBe("learner");
});

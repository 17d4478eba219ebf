import { describe, expect, it } from "vitest";
import { conditionOf } from "../../operator/plan/status/condition-list.ts";
import { LABEL } from "../../operator/resources/labels.ts";
import { Prng } from "../support/prng.ts";
import { edit, requestOperation } from "./operator-user.ts";
import { FAIR, FAULTY, OperatorProcess, type FaultRates } from "./operator-process.ts";
import { BAD_IMAGE, NODES, versionOf, World } from "./operator-world.ts";
import { sized } from "../support/depth.ts";

const PASSES_MAX = 400;
const SEEDS = Array.from({ length: sized(2, 100) }, (_, seed) => seed);

function run(seed: string | number): { world: World; operator: OperatorProcess } {
  const world = new World(new Prng(seed));
  return { world, operator: new OperatorProcess(world) };
}

/** Runs without faults until the operator writes nothing more. The cluster must then match its spec. */
function converge(world: World, operator: OperatorProcess): void {
  world.heal();
  for (let passes = 0; ; passes++) {
    const { plan, wrote } = operator.pass(FAIR);
    world.tick();
    const ready = plan.status.conditions?.find((condition) => condition.type === "Ready");
    if (ready?.status === "True" && !wrote) break;
    if (passes > PASSES_MAX) {
      throw new Error(
        `Not converged: ${JSON.stringify(plan.status.conditions)} ${JSON.stringify(world.group)} ${operator.trace.slice(-15).join("; ")}`,
      );
    }
  }
  expectAsSpecified(world);
}

/** Runs passes without faults until the condition holds. It is checked before the first pass and after each one. */
function runUntil(world: World, operator: OperatorProcess, holds: () => boolean): void {
  for (let passes = 0; !holds(); passes++) {
    expect(passes, operator.trace.slice(-10).join("; ")).toBeLessThan(PASSES_MAX);
    runPasses(world, operator, 1);
  }
}

function runPasses(world: World, operator: OperatorProcess, count: number, faults = FAIR): void {
  for (let passes = 0; passes < count; passes++) {
    operator.pass(faults);
    world.tick();
  }
}

const volumesOf = (world: World) => world.ofKind("PersistentVolumeClaim").map(({ uid }) => uid);

function expectThreeLiveVoters(world: World): void {
  expect(world.voters().filter((voter) => world.alive(voter)).length).toBeGreaterThanOrEqual(3);
}

function expectAsSpecified(world: World): void {
  const replicas = world.spec.replicas ?? 3;
  const names = world.voters().map((voter) => voter.name);
  expect(names).toHaveLength(replicas);
  expect(world.group?.members).toHaveLength(replicas);
  expect(
    world
      .ofKind("StatefulSet")
      .map((set) => set.name)
      .sort(),
  ).toEqual([...names].sort());
  const claims = world.ofKind("PersistentVolumeClaim").length;
  if (world.statusWasLost) expect(claims).toBeGreaterThanOrEqual(replicas);
  else expect(claims).toBe(replicas);
  const serving = [...world.pods.values()].filter((pod) => pod.labels[LABEL.serving] === "true");
  expect(serving.map((pod) => pod.name).sort()).toEqual(names.map((name) => `${name}-0`).sort());
  expect(world.ofKind("PodDisruptionBudget")).toHaveLength(replicas > 1 ? 1 : 0);
  expect(world.groups.size).toBe(1);
}

describe("the plan without faults", () => {
  it.each([1, 2, 3, 4, 5, 7])("creates %i members", (replicas) => {
    const { world, operator } = run(`create-${replicas}`);
    edit(world, { replicas });
    converge(world, operator);
    const decisive = operator.trace;
    expect(decisive.filter((step) => step.startsWith("grantFounding"))).toHaveLength(1);
    expect(decisive.filter((step) => step.startsWith("addLearner"))).toHaveLength(replicas - 1);
  });

  it("stops all members at 0 replicas and resumes them as the same cluster, also with another size", () => {
    const { world, operator } = run("hibernate");
    converge(world, operator);
    const { clusterID } = world.status;
    const voters = world.voters().map(({ id }) => id);
    for (const replicas of [3, 5, 1]) {
      edit(world, { replicas: 0 });
      runUntil(world, operator, () => world.pods.size === 0 && world.status.replicas === 0);
      expect(world.status.conditions?.find(({ type }) => type === "Ready")).toMatchObject({ reason: "Hibernated" });
      edit(world, { replicas });
      converge(world, operator);
      expect(world.status.clusterID).toBe(clusterID);
      if (replicas === 3) expect(world.voters().map(({ id }) => id)).toEqual(voters);
    }
  });

  it("scales 1, 3, 5, 3, 1 and loses nothing", () => {
    const { world, operator } = run("scale");
    for (const replicas of [1, 3, 5, 3, 1]) {
      edit(world, { replicas });
      converge(world, operator);
    }
    expect(operator.trace.filter((step) => step.startsWith("transferLeadership"))).toEqual([]);
  });
});

describe("the plan under random faults", () => {
  it.each(SEEDS)("is safe and converges (seed %i)", (seed) => {
    const { world, operator } = run(seed);
    const { random } = world;
    edit(world, { replicas: random.pick([1, 3, 5]) });
    for (let step = 0; step < 250; step++) {
      operator.pass(FAULTY);
      for (let ticks = random.below(3); ticks > 0; ticks--) world.tick();
      if (random.chance(0.08)) injectFault(world, operator);
    }
    edit(world, { replicas: random.pick([1, 3, 5]), image: { tag: "2" } });
    converge(world, operator);
  });
});

describe("a cluster that is older than 0.7.0", () => {
  const versionsOf = (world: World): string[] => [...world.pods.values()].map(versionOf).sort();
  const conditionIn = (world: World, type: string) => conditionOf(world.status.conditions, type);

  function changeImage(world: World, operator: OperatorProcess, tag: string): void {
    edit(world, { image: { tag } });
    runPasses(world, operator, 40, FAULTY);
    converge(world, operator);
  }

  it.each(SEEDS)("is upgraded one minor version at a time, and never skips one (seed %i)", (seed) => {
    const { world, operator } = run(`old-${seed}`);
    edit(world, { replicas: world.random.pick([1, 3, 5]), image: { tag: "0.5.0" } });
    converge(world, operator);
    for (const next of [world.random.pick(["0.6.0", "old"]), "0.7.0"]) {
      const pods = [...world.pods.values()];
      edit(world, { image: { tag: "0.8.0" } });
      runPasses(world, operator, 60, FAULTY);
      expect([...world.pods.values()]).toEqual(pods);
      expect(conditionIn(world, "VersionSupported")?.status).toBe("False");
      changeImage(world, operator, next);
    }
    expect(conditionIn(world, "VersionSupported")?.status).toBe("True");
    changeImage(world, operator, "0.8.0");
    expect(new Set(versionsOf(world))).toEqual(new Set(["0.8.0"]));
  });

  it.each(SEEDS)("stops an upgrade at the first member if no tag is a version (seed %i)", (seed) => {
    const { world, operator } = run(`unnamed-${seed}`);
    edit(world, { replicas: world.random.pick([3, 5]), image: { tag: "old" } });
    converge(world, operator);
    const volumes = volumesOf(world);
    edit(world, { image: { tag: "new" } });
    runPasses(world, operator, 100, FAULTY);
    // This outlasts the time after which an unreachable member is replaced.
    world.now += 3_600_000;
    runPasses(world, operator, 20);
    expect(versionsOf(world).filter((version) => version === "0.8.0")).toHaveLength(1);
    expect(conditionIn(world, "Stalled")).toMatchObject({ status: "True", reason: "SupportedVersion" });
    expect(conditionIn(world, "Stalled")?.message).toContain("Set spec.image to version 0.7");
    expect(conditionIn(world, "Available")?.status).toBe("True");
    changeImage(world, operator, "0.7.0");
    expect(volumesOf(world)).toEqual(volumes);
  });
});

describe("a node that is lost with its volume", () => {
  it.each(["follower", "leader"])("that held the %s is replaced although its pod never terminates", (role) => {
    const { world, operator } = run(`lost-${role}`);
    edit(world, { replicas: 3 });
    converge(world, operator);
    const victim = world.voters().find(({ id }) => (id === world.group?.leaderId) === (role === "leader"))!;
    const pod = world.podOf(victim)!;
    const claim = world.find("PersistentVolumeClaim", pod.claimName)!;
    world.loseNode(pod);
    // An administrator deletes the claim of the lost disk. It remains as long as its pod does.
    world.delete("PersistentVolumeClaim", claim.name);
    const replaced = () => world.voters().length === 3 && world.voters().every(({ id }) => id !== victim.id);
    runUntil(world, operator, replaced);
    expect(world.pods.get(pod.name)).toBe(pod);
    expect(world.find("PersistentVolumeClaim", claim.name)).toBe(claim);
    // When the node returns, the remains of the member are deleted.
    converge(world, operator);
  });
});

describe("a node that never comes back", () => {
  it.each(["follower", "leader"])("that held the %s is replaced automatically", (role) => {
    const { world, operator } = run(`silent-${role}`);
    edit(world, { replicas: 3, recovery: { memberReplacement: { unreachableSeconds: 60 } } });
    converge(world, operator);
    const victim = world.voters().find(({ id }) => (id === world.group?.leaderId) === (role === "leader"))!;
    const pod = world.podOf(victim)!;
    world.loseNode(pod);
    const lostAt = world.now;
    const isComplete = () => world.voters().length === 3 && world.voters().every((voter) => world.alive(voter));
    runUntil(world, operator, isComplete);
    expect(world.now - lostAt).toBeGreaterThan(60_000);
    expect(world.pods.get(pod.name)).toBe(pod);
    // The remains of the old member must not make the cluster unready.
    runPasses(world, operator, 30);
    expect(conditionOf(world.status.conditions, "Ready")).toMatchObject({ status: "True" });
  });
});

describe("members that share a node", () => {
  const nodesOf = (world: World) => world.voters().map((voter) => world.podOf(voter)?.nodeName);

  it("are moved apart once another node exists, without reducing the number of live voters", () => {
    const { world, operator } = run("share");
    world.nodes = ["a", "b"];
    edit(world, { replicas: 3 });
    converge(world, operator);
    expect(new Set(nodesOf(world)).size).toBe(2);
    expect(conditionOf(world.status.conditions, "Degraded")).toMatchObject({ status: "True", reason: "SharedNode" });
    expect(world.status.quorum?.faultTolerance).toBe(0);
    world.nodes = ["a", "b", "c"];
    runUntil(world, operator, () => {
      expectThreeLiveVoters(world);
      return new Set(nodesOf(world)).size === 3 && world.voters().length === 3;
    });
    converge(world, operator);
    expect(conditionOf(world.status.conditions, "Degraded")).toMatchObject({ status: "False" });
    expect(world.status.quorum?.faultTolerance).toBe(1);
    expect(world.status.relocation).toBeUndefined();
  });

  it("are not moved if anti-affinity is disabled", () => {
    const { world, operator } = run("share-alone");
    world.nodes = ["a", "b"];
    edit(world, { replicas: 3, scheduling: { antiAffinity: "Disabled" } });
    converge(world, operator);
    const before = world.voters().map(({ id }) => id);
    world.nodes = ["a", "b", "c"];
    for (let passes = 0; passes < 30; passes++) operator.pass(FAIR);
    expect(world.voters().map(({ id }) => id)).toEqual(before);
  });
});

describe("a healthy member that is replaced on request", () => {
  it("is removed only after its replacement votes", () => {
    const { world, operator } = run("hand-over");
    converge(world, operator);
    const victim = world.voters()[1]!;
    requestOperation(world, { replaceMember: { name: victim.name } });
    runUntil(world, operator, () => {
      expectThreeLiveVoters(world);
      return world.operations[0]?.status.completionTime !== undefined;
    });
    expect(world.voters().map(({ id }) => id)).not.toContain(victim.id);
    expect(world.status.members?.map(({ name }) => name)).not.toContain(victim.name);
    converge(world, operator);
  });
});

describe("members whose volumes are full", () => {
  it.each(SEEDS)("start again once the volumes have grown (seed %i)", (seed) => {
    const { world, operator } = run(`full-${seed}`);
    const { random } = world;
    edit(world, { replicas: random.pick([1, 3, 5]) });
    converge(world, operator);
    const before = world.voters().map(({ id }) => id);
    const full = [...world.pods.values()].slice(random.below(world.pods.size));
    for (const pod of full) world.fillDisk(pod);
    runPasses(world, operator, random.below(10), FAULTY);
    edit(world, { storage: { size: "2Gi" } });
    converge(world, operator);
    expect(world.voters().map(({ id }) => id)).toEqual(before);
    expect(world.ofKind("PersistentVolumeClaim").filter((claim) => claim.resizePendingSince !== undefined)).toEqual([]);
  });
});

describe("rotated CAs", () => {
  it.each(SEEDS)("are trusted before their certificates are used (seed %i)", (seed) => {
    const { world, operator } = run(`rotate-${seed}`);
    converge(world, operator);
    const keyOf = (name: string) => world.certificates.get(`demo-${name}-ca`)?.["tls.crt"]?.publicKeyFingerprint;
    const before = [keyOf("client"), keyOf("peer")];
    requestOperation(world, { rotateCA: { overlapSeconds: world.random.pick([0, 10]) } });
    untilDone(world, operator, FAULTY);
    expect(before).not.toContain(keyOf("client"));
    expect(before).not.toContain(keyOf("peer"));
    converge(world, operator);
  });
});

describe("a cluster that lost most of its members", () => {
  it.each(SEEDS)("is bootstrapped again from the survivor (seed %i)", (seed) => {
    const { world, operator } = run(`renewal-${seed}`);
    const { random } = world;
    edit(world, { replicas: random.pick([3, 5]) });
    converge(world, operator);
    const before = world.group!;
    const [survivor, ...lost] = world.voters();
    const comesBack = random.chance(0.5);
    for (const member of lost) {
      const pod = world.podOf(member)!;
      world.loseNode(pod);
      if (!comesBack) world.delete("PersistentVolumeClaim", pod.claimName);
    }
    operator.pass(FAIR);
    requestOperation(world, { recoverQuorum: { confirmClusterID: before.clusterId } });
    // The survivor must respond in the first pass, or the operation fails.
    operator.pass(FAIR);
    untilDone(world, operator, FAULTY);
    expect(world.group).not.toBe(before);
    expect(world.voters().map(({ id }) => id)).not.toContain(survivor!.id);
    // The lost members return, and must not rejoin.
    world.heal();
    runPasses(world, operator, 30);
    expect(world.group?.clusterId).toBe(world.status.clusterID);
    expect(world.pods.size).toBe(world.spec.replicas);
  });
});

describe("volumes that are reverted to conflicting histories", () => {
  it.each(SEEDS)(
    "keep their set-aside data while a majority repairs them, and do not hold a rollout (seed %i)",
    (seed) => {
      const { world, operator } = run(`diverged-${seed}`);
      const replicas = world.random.pick([3, 5]);
      edit(world, { replicas });
      converge(world, operator);
      const volumes = volumesOf(world);
      const minority = [...world.pods.values()].slice(0, (replicas - 1) / 2);
      for (const pod of minority) world.divergence.revert(pod);
      runPasses(world, operator, 60, FAULTY);
      edit(world, { image: { tag: "2" } });
      converge(world, operator);
      expect(volumesOf(world)).toEqual(volumes);
      expect(conditionOf(world.status.conditions, "DataSetAside")?.message.match(/has diverged-/g)).toHaveLength(
        minority.length,
      );
    },
  );

  it.each(SEEDS)("are left alone without a majority, until a user names the survivor (seed %i)", (seed) => {
    const { world, operator } = run(`no-majority-${seed}`);
    edit(world, { replicas: world.random.pick([3, 5]) });
    converge(world, operator);
    const [volumes, before, [survivor]] = [volumesOf(world), world.group!, world.voters()];
    for (const pod of [...world.pods.values()].slice(1)) world.divergence.revert(pod);
    world.tick();
    operator.trace.length = 0;
    runPasses(world, operator, 20, FAULTY);
    // This outlasts the progress deadline, and the time after which an unreachable member is replaced.
    world.now += 3_600_000;
    runPasses(world, operator, 20, FAULTY);
    runPasses(world, operator, 1);
    expect(conditionOf(world.status.conditions, "Available")).toMatchObject({ status: "False", reason: "Diverged" });
    expect(conditionOf(world.status.conditions, "Stalled")).toMatchObject({ status: "True", reason: "OneHistory" });
    requestOperation(world, { recoverQuorum: { confirmClusterID: before.clusterId } });
    runPasses(world, operator, 2);
    expect(conditionOf(world.operations[0]?.status.conditions, "Succeeded")?.reason).toBe("NoSurvivor");
    expect(operator.trace.filter((step) => step !== "restart")).toEqual([]);
    requestOperation(world, { recoverQuorum: { confirmClusterID: before.clusterId, survivor: survivor!.name } });
    operator.pass(FAIR);
    untilDone(world, operator, FAULTY);
    expect(world.group).not.toBe(before);
    expect(volumesOf(world)).toEqual(expect.arrayContaining(volumes));
  });
});

describe("a bootstrap whose disk is lost", () => {
  it.each(Array.from({ length: 10 }, (_, seed) => seed))("is never repeated elsewhere (seed %i)", (seed) => {
    const { world, operator } = run(`founder-${seed}`);
    const { random } = world;
    edit(world, { replicas: random.pick([1, 3]) });
    for (let step = 0; step < 120; step++) {
      operator.pass(FAULTY);
      world.tick();
      const founder = world.status.founding;
      if (founder === undefined || world.group?.founded === true || !random.chance(0.2)) continue;
      const claim = world.ofKind("PersistentVolumeClaim").find((candidate) => candidate.uid === founder.volumeClaimUID);
      if (claim !== undefined && random.chance(0.5)) world.disks.set(claim.uid, world.emptyDisk());
      else if (claim !== undefined) world.delete("PersistentVolumeClaim", claim.name);
      for (const pod of world.pods.values()) if (pod.claimName === claim?.name) pod.deleting = true;
    }
    expect(world.groups.size).toBeLessThanOrEqual(1);
  });
});

/** Runs passes until the last operation has finished. */
function untilDone(world: World, operator: OperatorProcess, faults: FaultRates): void {
  for (let passes = 0; ; passes++) {
    const succeeded = world.operations.at(-1)?.status.conditions?.find(({ type }) => type === "Succeeded");
    if (succeeded?.status === "True") return;
    expect(succeeded?.status).not.toBe("False");
    expect(passes, `${succeeded?.message ?? ""}; ${operator.trace.slice(-15).join("; ")}`).toBeLessThan(PASSES_MAX);
    operator.pass(faults);
    world.tick();
  }
}

function injectFault(world: World, operator: OperatorProcess): void {
  const { random } = world;
  const pods = [...world.pods.values()];
  const pod = pods.length > 0 ? random.pick(pods) : undefined;
  switch (random.below(12)) {
    case 0:
      edit(world, { replicas: random.pick([0, 1, 2, 3, 4, 5]) });
      break;
    case 1:
      edit(world, { image: { repository: "concord", tag: random.pick(["1", "2", "3"]) } });
      break;
    case 2:
      edit(world, { image: { repository: BAD_IMAGE.split(":")[0] ?? "", tag: "broken" } });
      break;
    case 3:
      if (pod) pod.deleting = true;
      break;
    case 4:
      world.heal();
      if (pod) world.partition(pod);
      break;
    case 5:
      operator.restart();
      break;
    case 6:
      loseDisk(world, "claim");
      break;
    case 7:
      loseDisk(world, "directory");
      break;
    case 8:
      // This imitates a restore from a backup without the status. Before the grant, no backup exists yet.
      if (world.group !== undefined) {
        world.status = { observedGeneration: -1 };
        world.statusWasLost = true;
        world.clusterResourceVersion = world.next();
      }
      break;
    case 9:
      // Members that start now may have to share a node. They are moved apart when there are more nodes again.
      world.nodes = NODES.slice(0, random.between(1, NODES.length));
      break;
    case 10:
      if (pod && world.memberOf(pod) && toleratesLoss(world)) world.divergence.revert(pod);
      break;
    default:
      world.objects.delete("Service/demo");
      if (pod) world.delete("StatefulSet", pod.name.slice(0, -2));
  }
}

/** Loses a disk only if the design tolerates it: a healthy majority of the voters keeps its data. */
function loseDisk(world: World, how: "claim" | "directory"): void {
  const { random, group } = world;
  const claims = world.ofKind("PersistentVolumeClaim").filter((claim) => !claim.deleting);
  if (claims.length === 0) return;
  const claim = random.pick(claims);
  const disk = world.disks.get(claim.uid);
  const founder = world.status.founding?.volumeClaimUID === claim.uid && group?.founded !== true;
  if (disk === undefined || founder || group?.founded === false) return;
  const member = group?.members.find((candidate) => candidate.id === disk.raftId);
  if (member?.learner === false && !toleratesLoss(world)) return;
  if (how === "claim") {
    world.delete("PersistentVolumeClaim", claim.name);
    return;
  }
  world.disks.set(claim.uid, world.emptyDisk());
  for (const pod of world.pods.values()) if (pod.claimName === claim.name) pod.deleting = true;
}

/** Whether any one voter can lose its data now. */
function toleratesLoss(world: World): boolean {
  const voters = world.voters();
  return (
    world.group?.founded === true &&
    voters.length >= 3 &&
    voters.length === world.group.members.length &&
    voters.length === world.intactVoters().length &&
    voters.every((voter) => world.alive(voter)) &&
    !world.ofKind("PersistentVolumeClaim").some((claim) => claim.deleting)
  );
}

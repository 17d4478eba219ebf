import { describe, expect, it } from "vitest";
import { podProblem } from "./pod-problem.ts";
import type { ContainerStatus, PodObject } from "./shapes.ts";

const pod = (status: NonNullable<PodObject["status"]>): PodObject => ({ metadata: { name: "demo-m1-0" }, status });
const container = (status: Partial<ContainerStatus>): PodObject =>
  pod({ phase: "Pending", containerStatuses: [{ name: "concord", image: "concord:9.9.9", ready: false, ...status }] });
const reported = (object: PodObject): string => {
  const problem = podProblem(object);
  return problem === undefined ? "" : `${problem.reason}: ${problem.message}`;
};

describe("podProblem", () => {
  it("reports the scheduler's message without its note on preemption", () => {
    const message =
      "0/3 nodes are available: 3 Insufficient memory. no new claims to deallocate, preemption: 0/3 nodes are available: 3 No preemption victims found.";
    const conditions = [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }];
    expect(reported(pod({ phase: "Pending", conditions }))).toBe(
      "Unschedulable: 0/3 nodes are available: 3 Insufficient memory",
    );
  });

  it("reports the same problem during an image pull and during its backoff", () => {
    const cause = 'failed to resolve reference "docker.io/library/concord:9.9.9"';
    const tries = container({ state: { waiting: { reason: "ErrImagePull", message: cause } } });
    const waits = container({
      state: {
        waiting: {
          reason: "ImagePullBackOff",
          message: `Back-off pulling image "concord:9.9.9": ErrImagePull: ${cause}`,
        },
      },
    });
    expect(reported(tries)).toBe(`ImagePullBackOff: cannot pull concord:9.9.9: ${cause}`);
    expect(reported(waits)).toBe(reported(tries));
  });

  it("reports the member's termination message, even while it restarts", () => {
    const message = JSON.stringify({ code: "CONCORD_USAGE", message: 'unknown option "--max-key-size"' });
    const terminated = { exitCode: 78, reason: "Error", message };
    const waits = container({
      restartCount: 2,
      state: { waiting: { reason: "CrashLoopBackOff", message: "back-off 20s restarting failed container" } },
      lastState: { terminated },
    });
    const runs = container({ restartCount: 3, state: { running: {} }, lastState: { terminated } });
    expect(reported(waits)).toBe(
      'CrashLoopBackOff: container concord exited with code 78: unknown option "--max-key-size"',
    );
    expect(reported(runs)).toBe(reported(waits));
  });

  it("falls back to the end of the log without a termination message", () => {
    const message =
      'first line\n{"level":"fatal","message":"Cannot write","reason":"ENOSPC: no space left on device"}\n';
    const crashed = container({ state: { terminated: { exitCode: 1, message } }, restartCount: 4 });
    expect(reported(crashed)).toContain("Cannot write: ENOSPC: no space left on device");
  });

  it("reports plain-text output", () => {
    const message = 'concord: unknown option "--max-key-size"\nTry --help\n';
    const crashed = container({ state: { terminated: { exitCode: 64, message } }, restartCount: 4 });
    expect(reported(crashed)).toMatch(/code 64: concord: unknown option "--max-key-size" Try --help$/);
  });

  it("names the memory limit after an OOM kill", () => {
    const terminated = { exitCode: 137, reason: "OOMKilled" };
    const state = { waiting: { reason: "CrashLoopBackOff" } };
    expect(reported(container({ state, lastState: { terminated } }))).toMatch(
      /^OOMKilled: .*resources\.limits\.memory/,
    );
  });

  it("also checks containers that the user added", () => {
    const initContainerStatuses = [
      { name: "setup", state: { waiting: { reason: "CreateContainerConfigError", message: 'secret "x" not found' } } },
    ];
    expect(reported(pod({ phase: "Pending", initContainerStatuses }))).toBe(
      'CreateContainerConfigError: secret "x" not found',
    );
  });

  it("reports nothing while a pod is starting normally", () => {
    expect(reported(container({ state: { waiting: { reason: "ContainerCreating" } } }))).toBe("");
    expect(reported(container({ state: { running: {} } }))).toBe("");
    expect(reported({ metadata: { name: "demo-m1-0" } })).toBe("");
  });
});

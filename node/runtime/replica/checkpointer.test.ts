import { expect, onTestFinished, test } from "vitest";
import { put } from "../../../test/model/machine-fixture.ts";
import { CHANNELS } from "../../observability/channels.ts";
import type { Checkpointed } from "../../observability/events.ts";
import { Simulated } from "../../../test/integration/simulated.ts";

test("a member that restarts with a long log writes one checkpoint, after it has applied that log", () => {
  const simulated = new Simulated();
  const written: number[] = [];
  const listen = (event: unknown): void => {
    const { step, index } = event as Checkpointed;
    if (step === "written") written.push(index);
  };
  CHANNELS.checkpoint.subscribe(listen);
  onTestFinished(() => CHANNELS.checkpoint.unsubscribe(listen));
  const member = simulated.alone();
  for (let count = 0; count < 33; count += 1) {
    let isDone = false;
    member.replica.propose(put(`key-${count}`, new Uint8Array(1 << 20)), 5_000, () => (isDone = true));
    simulated.until(() => isDone);
  }
  const { appliedIndex } = member.replica.machine;
  expect(written).toEqual([]);

  member.restart();
  simulated.until(() => written.length > 0);
  expect(written[0]).toBeGreaterThanOrEqual(appliedIndex);
});

test("a checkpoint is written anew once replaced pages take most of its space", () => {
  const simulated = new Simulated();
  const member = simulated.alone();
  const checkpointAfter = (key: string): string[] => {
    member.replica.propose(put(key, new Uint8Array(1 << 20)), 5_000, () => undefined);
    simulated.runFor(5_000);
    return member.checkpointNames;
  };
  const names = checkpointAfter("a");
  member.replacedBytes = 30 << 20;
  expect(checkpointAfter("b")).toEqual(names);
  member.replacedBytes = 40 << 20;
  expect(checkpointAfter("c")).toEqual([expect.not.stringMatching(names.join())]);
});

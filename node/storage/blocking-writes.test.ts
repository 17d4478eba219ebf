import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BlockingWrites } from "./blocking-writes.ts";
import { NodeDisk } from "./node-disk.ts";

function afterLoneWrite(): BlockingWrites {
  const writes = new BlockingWrites();
  writes.waited(512, 0.4, 0.3);
  return writes;
}

test("only small writes block, and only after one during which the event loop was idle", () => {
  expect(new BlockingWrites().shouldBlock(512)).toBe(false);
  expect([512, 256 << 10].map((bytes) => afterLoneWrite().shouldBlock(bytes))).toEqual([true, false]);
});

test.each<[string, (writes: BlockingWrites) => void]>([
  ["a slow blocking write", (writes) => writes.blocked(20)],
  ["a slow write in the thread pool", (writes) => writes.waited(512, 20, 20)],
  ["other work during a write", (writes) => writes.waited(512, 0.4, 0.1)],
  ["a batch", (writes) => writes.waited(256 << 10, 1, 1)],
])("writes stop blocking after %s", (_, happen) => {
  const writes = afterLoneWrite();
  happen(writes);
  expect(writes.shouldBlock(512)).toBe(false);
});

test("a run of blocking writes ends by itself", () => {
  const writes = afterLoneWrite();
  let count = 0;
  for (; count < 1000 && writes.shouldBlock(512); count += 1) writes.blocked(0.2);
  expect(count).toBe(250);
});

test("a blocking write is complete when it returns, and reports its result later", async () => {
  const directory = mkdtempSync(join(tmpdir(), "concord-disk-"));
  const file = new NodeDisk({ blockingWrites: true }).open(join(directory, "file"));
  const policy = vi.spyOn(BlockingWrites.prototype, "shouldBlock").mockReturnValue(true);
  onTestFinished(() => {
    policy.mockRestore();
    file.close();
    rmSync(directory, { recursive: true });
  });
  const results: (Error | undefined)[] = [];
  const write = (position: number, ...chunks: Uint8Array[]): void =>
    file.writeAndSync(chunks, position, (error) => results.push(error));
  write(0, Uint8Array.of(1, 2), Uint8Array.of(3));
  write(2, Uint8Array.of(4), Uint8Array.of(5));
  expect([[...readFileSync(file.path)], results]).toEqual([[1, 2, 4, 5], []]);
  await expect.poll(() => results).toEqual([undefined, undefined]);
});

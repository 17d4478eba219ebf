import { expect, onTestFinished, test, vi } from "vitest";
import { SessionTester } from "../../support/session-tester.ts";
import { serverForTest } from "../fixtures.ts";

test("a client has 15 seconds for its hello, as in the first release", async () => {
  const server = await serverForTest();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const late = await SessionTester.connect(server.url, { hello: false });
  const silent = await SessionTester.connect(server.url, { hello: false });
  vi.advanceTimersByTime(14_900);
  const welcome = new Promise((resolve) => late.socket.once("message", () => resolve("welcome")));
  late.send({ type: "hello", id: 0, version: 1 });
  expect(await Promise.race([welcome, late.closed])).toBe("welcome");
  vi.advanceTimersByTime(100);
  expect((await silent.closed).code).toBe(1006);
});

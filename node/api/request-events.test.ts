import { expect, onTestFinished, test } from "vitest";
import { CHANNELS, currentRequest } from "../observability/channels.ts";
import type { ApiRequest, NodeHandle } from "../observability/events.ts";
import { listen } from "../observability/listen.ts";
import { RequestEvents } from "./request-events.ts";

test("reports every request, and skips the async context only for untraced reads", () => {
  const node = {} as NodeHandle;
  const finished: string[] = [];
  const trace = (request: ApiRequest) => {
    if (request.operation === "traced") Object.assign(request, { trace: { traceId: "1", spanId: "2" } });
  };
  onTestFinished(listen(CHANNELS.started, node, trace));
  onTestFinished(listen(CHANNELS.finished, node, ({ request }) => finished.push(request.operation)));
  const contextOf = (operation: string, isRead: boolean) => {
    const request = new RequestEvents(node).begin("etcd", operation, { isRead });
    const context = request.run(() => currentRequest.getStore());
    request.end(0);
    return context?.operation;
  };
  const contexts = [contextOf("write", false), contextOf("read", true), contextOf("traced", true)];
  expect(contexts).toEqual(["write", undefined, "traced"]);
  expect(finished).toEqual(["write", "read", "traced"]);
});

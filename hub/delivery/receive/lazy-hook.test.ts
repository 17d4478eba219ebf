import { expect, test } from "vitest";
import { LazyHook } from "./lazy-hook.ts";

test("a connector's copy of a hook has its JSON, which is parsed once", () => {
  const request = { headers: {}, body: Buffer.from('{"a":1}') };
  const hook = new LazyHook(request);
  const copy = Object.assign({}, hook);
  expect(copy).toEqual({ ...request, json: { a: 1 } });
  expect(copy.json).toBe(hook.json);
});

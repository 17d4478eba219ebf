import { expect, onTestFinished, test, vi } from "vitest";
import { remembered } from "./remembered.ts";

test("keeps a long text while it is in use, and forgets it 10 seconds after its last use", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const prepare = vi.fn((text: string) => text.length);
  const [lengthOf, text] = [remembered(prepare), "private ".repeat(1000)];
  for (let part = 0; part < 5; part++) {
    vi.advanceTimersByTime(6000);
    expect(lengthOf(text)).toBe(8000);
  }
  expect(prepare).toHaveBeenCalledOnce();
  vi.advanceTimersByTime(10_000);
  expect(vi.getTimerCount()).toBe(0);
  lengthOf(text);
  expect(prepare).toHaveBeenCalledTimes(2);
});

import { vi } from "vitest";

/** Collects process warnings instead of printing them, until the result is disposed of. */
export function collectWarnings(): Disposable & { take(): readonly string[] } {
  const messages: string[] = [];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((warning) => void messages.push(String(warning)));
  return { take: () => messages.splice(0), [Symbol.dispose]: () => spy.mockRestore() };
}

import { readFileSync } from "node:fs";

// This module is preloaded into a member. It shifts the process's wall clock by the number of milliseconds in a file,
// and leaves the monotonic clock alone, as a step of the system clock does. TypeScript would slow down each start.

const POLL_MS = 50;
const file = process.env["CLOCK_OFFSET_FILE"] ?? "";
const realNow = Date.now;
const readOffset = () => Number(readFileSync(file, "utf8"));

let offsetMs = readOffset();
setInterval(() => (offsetMs = readOffset()), POLL_MS).unref();

Date.now = () => realNow() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
});

import { closeSync, fdatasyncSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";

/** The unit of CPU time in /proc (`getconf CLK_TCK`), which is 100 on every Linux that Node.js supports. */
const TICKS_PER_SECOND = 100;
const SYNC_BYTES = 4096;
const SYNC_ROUNDS = 200;

/** Returns the user and system CPU time of a process. */
export function cpuSecondsOf(pid: number): number {
  const fields = statusFieldsOf(pid);
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** Returns the processes that this one has started, and that have not ended. */
export function childPids(): number[] {
  const isChild = (pid: number): boolean => {
    try {
      return Number(statusFieldsOf(pid)[1]) === process.pid;
    } catch {
      // The process has ended since it was listed.
      return false;
    }
  };
  return readdirSync("/proc").map(Number).filter(Number.isInteger).filter(isChild);
}

function statusFieldsOf(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  // The name in parentheses may contain spaces. Field 3 follows it.
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

export const residentBytesOf = (pid: number): number => memoryOf(pid, "VmRSS");
export const peakBytesOf = (pid: number): number => memoryOf(pid, "VmHWM");

function memoryOf(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * 1024;
}

/** Returns the CPU time that the whole machine has used. */
export function machineCpuSeconds(): number {
  const [first = ""] = readFileSync("/proc/stat", "latin1").split("\n");
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = first.split(/\s+/).slice(1).map(Number);
  return (user + nice + system + irq + softirq + steal) / TICKS_PER_SECOND;
}

/** Returns the median time of an fdatasync after appending a 4 KiB block to a file in `directory`. */
export function fdatasyncMs(directory: string): number {
  const path = join(directory, "fdatasync");
  const file = openSync(path, "w", 0o600);
  try {
    const times: number[] = [];
    for (let round = 0; round < SYNC_ROUNDS; round += 1) {
      writeSync(file, Buffer.alloc(SYNC_BYTES, round));
      const at = performance.now();
      fdatasyncSync(file);
      times.push(performance.now() - at);
    }
    return times.sort((a, b) => a - b)[SYNC_ROUNDS / 2] ?? 0;
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}

/** At the default interval, the profiler alone keeps three members so busy that they never count as idle. */
export const profilerFlags = (directory: string): string =>
  `--cpu-prof --cpu-prof-interval=4000 --cpu-prof-dir=${directory}`;

import assert from "node:assert/strict";
import { closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../support/prng.ts";
import { type Figures, openSubject, sample, type Subject, type SubjectName } from "./subjects.ts";
import { forSeconds, inFlight, latencies, MB, percentiles, timed } from "./timing.ts";

// Measures the library and SQLite. Each job runs in a new process, so that it starts with no caches and no garbage.

export interface Job {
  readonly name: keyof typeof JOBS;
  readonly subject: SubjectName;
  readonly directory: string;
  /** How many calls are timed for a percentile. */
  readonly calls: number;
  readonly seconds: number;
  /** The number of people, and of the messages of the one who is measured. The others have one message each. */
  readonly people: number;
  readonly messages: number;
}

const BATCH = 500;
const JOBS = { durable, unsynced, throughput, fill, person, sql };

async function using(job: Job, sync: boolean, measure: (subject: Subject) => Promise<Figures>): Promise<Figures> {
  const subject = await openSubject(job.subject, job.directory, sync);
  const figures = await measure(subject);
  await subject.close();
  return figures;
}

/** Appends and bare syncs alternate, so that both see the same disk conditions. The run is long enough for flushes. */
function durable(job: Job): Promise<Figures> {
  return using(job, true, async (subject) => {
    const file = openSync(join(job.directory, "bare"), "w");
    const sync = (): void => {
      writeSync(file, Buffer.alloc(300));
      fdatasyncSync(file);
    };
    const append = (index: number): Promise<unknown> => subject.append("ann", [sample(index)]);
    await latencies(5 * job.calls, append);
    const [appends, syncs]: [number[], number[]] = [[], []];
    for (let round = 0; round < 10; round++) {
      appends.push(...(await latencies(job.calls, append)));
      syncs.push(...(await latencies(job.calls / 10, sync)));
    }
    closeSync(file);
    return { ...percentiles("append", appends, 50, 99), ...percentiles("bare fdatasync", syncs, 50, 99) };
  });
}

function unsynced(job: Job): Promise<Figures> {
  return using(job, false, async (subject) => {
    const append = (index: number): Promise<unknown> => subject.append("ann", [sample(index)]);
    await latencies(job.calls, append);
    return percentiles("append without sync", await latencies(10 * job.calls, append), 50, 99);
  });
}

function throughput(job: Job): Promise<Figures> {
  return using(job, true, async (subject) => {
    const append = (index: number): Promise<unknown> => subject.append(`p${index % 64}`, [sample(index)]);
    await inFlight(64, forSeconds(job.seconds / 5), append);
    await subject.flush();
    const [memory, cpu] = [liveBytes(), process.cpuUsage()];
    let count = 0;
    const ms = await timed(async () => (count = await inFlight(64, forSeconds(job.seconds), append)));
    const { user, system } = process.cpuUsage(cpu);
    const kept = liveBytes() - memory;
    const flushing = process.cpuUsage();
    const flushMs = await timed(() => subject.flush());
    const flush = process.cpuUsage(flushing);
    return {
      "64 appends in flight (messages/s)": (1000 * count) / (ms + flushMs),
      "the same, before the flush (messages/s)": (1000 * count) / ms,
      "CPU time per message, with its flush (µs)": (user + system + flush.user + flush.system) / count,
      "memory per recent message (bytes)": Math.max(0, kept / count),
    };
  });
}

function fill(job: Job): Promise<Figures> {
  return using(job, false, async (subject) => {
    const ms = await timed(async () => {
      const others = (index: number): boolean => index < job.people - 1;
      await inFlight(256, others, (index) => subject.append(`p${index}`, [sample(index)]));
      for (let first = 0; first < job.messages; first += BATCH)
        await subject.append(
          "ann",
          Array.from({ length: BATCH }, (_, index) => sample(first + index, `m${first + index}`)),
        );
      await subject.flush();
    });
    return { "write and flush all (s)": ms / 1000 };
  });
}

/** Appends do not wait for the disk here, because a sync would hide what grows with the size. */
function person(job: Job): Promise<Figures> {
  return using(job, false, async (subject) => {
    const random = new Prng(1);
    const opened = liveBytes();
    const newest = async (): Promise<void> => assert.equal((await subject.newest("ann")).length, 50);
    const get = async (): Promise<void> => assert.ok(await subject.get("ann", `m${random.below(job.messages)}`));
    const withId = (index: number): Promise<unknown> => subject.append("ann", [sample(index, `new${index}`)]);
    return {
      "newest 50, first after a reopen (ms)": await timed(newest),
      ...percentiles("newest 50", await latencies(job.calls, newest), 50, 95),
      ...percentiles("append", await latencies(job.calls, (index) => subject.append("ann", [sample(index)])), 50),
      "append with an id, first (ms)": await timed(() => withId(-1)),
      ...percentiles("append with an id", await latencies(job.calls, withId), 50),
      "memory for the person (MB)": Math.max(0, liveBytes() - opened) / MB,
      ...percentiles("get a random message", await latencies(job.calls / 10, get), 50),
      "resident memory of the process (MB)": process.memoryUsage.rss() / MB,
    };
  });
}

function sql(job: Job): Promise<Figures> {
  return using(job, true, async (subject) => {
    const report = async (): Promise<void> => assert.ok((await subject.report("ann")).length >= 2);
    const first = await timed(report);
    const rounds = job.messages > 100_000 ? 3 : 20;
    const again = await latencies(rounds, report);
    const changed: number[] = [];
    for (let round = 0; round < rounds; round++) {
      await subject.append("ann", [sample(round)]);
      changed.push(await timed(report));
    }
    return {
      "SQL, first (ms)": first,
      ...percentiles("SQL again", again, 50),
      ...percentiles("SQL after an append", changed, 50),
    };
  });
}

/** The JavaScript objects and buffers that are still in use. SQLite's page cache is not among them. */
function liveBytes(): number {
  // Buffers are freed one collection after their objects.
  gc?.();
  gc?.();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

if (import.meta.main) {
  const job = JSON.parse(process.argv[2] ?? "") as Job;
  console.log(JSON.stringify(await JOBS[job.name](job)));
}

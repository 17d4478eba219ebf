import { rmSync } from "node:fs";
import { join } from "node:path";
import { ConcordError } from "../../../common/errors.ts";
import { OPEN_ATTEMPTS_MAX } from "../../../node/storage/level/guard.ts";
import { Child } from "../../support/child.ts";
import { freePort } from "../../support/free-port.ts";
import { type Image, scratchDirectory, writeImage } from "./image.ts";
import { checkLog } from "./log.ts";
import type { Site } from "./members.ts";
import { Model } from "./model.ts";
import { record } from "./record.ts";
import type { Trace } from "./trace.ts";
import { type Workload, type WorkloadName, WORKLOADS } from "./workloads.ts";

const CHILD = join(import.meta.dirname, "child.ts");
/** Power cuts start at the last such mark. */
export const BEGIN = "begin";
const HANG_MS = 90_000;

export interface Run {
  readonly name: WorkloadName;
  readonly site: Site;
  readonly seed: string;
}

export interface Check extends Omit<Run, "seed"> {
  readonly marks: readonly string[];
}

export interface Finding {
  /** `repaired` is the right answer after a member has logged damage, and `reported` an error that names damage. */
  readonly outcome: "right" | "repaired" | "reported" | "wrong";
  readonly detail: string;
}

export function findingOf(error: unknown): Finding {
  const isNamed = ConcordError.is(error) && ["CONCORD_STORAGE_DAMAGED", "CONCORD_FILE_FAILED"].includes(error.code);
  return { outcome: isNamed ? "reported" : "wrong", detail: String(error) };
}

/** Records workloads and opens images. It uses a child process for that, because LevelDB may abort on damage. */
export class Lab {
  /** The number of times that the child process died. */
  aborts = 0;
  readonly #scratch = scratchDirectory();
  readonly #env = { NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? join(this.#scratch, "cache") };
  readonly #ports = Promise.all([freePort(), freePort(), freePort()]);
  #sites = 0;
  #child: Child | undefined;

  /** Runs a workload in the directory that the trace leaves after a kill. */
  async record(name: WorkloadName, seed: string, after: Trace = { initial: new Map(), events: [] }): Promise<Trace> {
    const site = await this.#site(name, new Model(after).visible());
    const command = [process.execPath, CHILD, JSON.stringify({ name, site, seed } satisfies Run)];
    // The cuts of the earlier run have been tried.
    const events = [...after.events, { type: "mark", text: BEGIN } as const];
    return record({ directory: site.directory, command, env: this.#env, after: { ...after, events } });
  }

  /** After an abort, it opens the same directory again, as a supervisor would. */
  async open(name: WorkloadName, image: Image, marks: readonly string[]): Promise<Finding> {
    if (!("check" in WORKLOADS[name])) {
      try {
        checkLog(image, marks);
        return { outcome: "right", detail: "" };
      } catch (error) {
        return findingOf(error);
      }
    }
    const site = await this.#site(name, image);
    for (let attempt = 0; attempt <= OPEN_ATTEMPTS_MAX; attempt += 1) {
      const child = (this.#child ??= Child.node([CHILD], { env: { ...process.env, ...this.#env }, ipc: true }));
      const result = await ask(child, { name, site, marks });
      if (typeof result === "object") return result;
      this.#child = undefined;
      if (!/^SIG(ABRT|SEGV|BUS)/.test(result)) return { outcome: "wrong", detail: `The process ended: ${result}` };
      this.aborts += 1;
    }
    return { outcome: "wrong", detail: "The process aborts at every start" };
  }

  async close(): Promise<void> {
    await this.#child?.stop();
    rmSync(this.#scratch, { recursive: true });
  }

  async #site(name: WorkloadName, image: Image): Promise<Site> {
    const { size = 1, joins = false, valueBytes = 400 }: Workload = WORKLOADS[name];
    // A checkpoint that outlasts the close of its member may still create files, so no directory is used twice.
    rmSync(join(this.#scratch, String(this.#sites)), { recursive: true, force: true, maxRetries: 5 });
    this.#sites += 1;
    const directory = join(this.#scratch, String(this.#sites));
    writeImage(image, directory);
    return { directory, ports: (await this.#ports).slice(0, size), joins, valueBytes };
  }
}

/** Returns the child's response, or else how it ended. */
async function ask(child: Child, check: Check): Promise<Finding | string> {
  child.err = "";
  const timer = setTimeout(() => {
    child.err += "It hung.";
    void child.stop();
  }, HANG_MS);
  child.process.send(check);
  try {
    return await child.message<Finding>();
  } catch {
    const { status, signal, err } = await child.exited;
    return `${signal ?? status}. ${err}`;
  } finally {
    clearTimeout(timer);
  }
}

import type { OpenOptions } from "../../../hub/history/model/options.ts";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import type { Journal } from "../../../hub/journal/journal.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Concord } from "../../../node/index.ts";

/** `before` keeps an operation from happening. `after` lets it happen and loses its response. */
export const FAULTS = ["fail before", "fail after", "crash before", "crash after"] as const;
export type Fault = (typeof FAULTS)[number];

/** Runs in place of a storage operation, whose name is like `journal.append` or `folder.write <path>`. */
export type Interceptor = (name: string, perform: () => Promise<unknown>) => Promise<unknown>;

export const injected = (name: string) => new ConcordError("CONCORD_STORAGE_FAILED", `Injected fault in ${name}`);
export const isInjected = (error: unknown) => error instanceof Error && error.message.includes("Injected fault");

const STORE_METHODS = new Set<unknown>(["read", "page", "list", "put", "delete", "txn"]);

/**
 * Injects faults into the storage operations of a history. After a crash, no operation of the old engine reaches the
 * storage any more, so the next engine finds what a killed process would have left.
 */
export class StorageFaults {
  intercept: Interceptor = (_, perform) => perform();
  /** The faults that have happened. */
  readonly faults: string[] = [];
  readonly #running = new Set<Promise<unknown>>();
  #process = { isDead: true };
  #armed: { fault: Fault; steps: number; matching: RegExp } | undefined;

  get isCrashed(): boolean {
    return this.#process.isDead;
  }

  /** Lets this many matching storage operations pass, and hits the next one. */
  arm(fault: Fault, steps: number, matching = /./): void {
    this.#armed = { fault, steps, matching };
  }

  disarm(): void {
    this.#armed = undefined;
  }

  crash(): void {
    this.#process.isDead = true;
  }

  /** Waits for the operations that have reached the storage. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#running);
  }

  /** Holds matching operations back until `release`. With an error, they then fail without having happened. */
  hold(matching: RegExp) {
    let reach!: () => void;
    let release!: (error?: Error) => void;
    const reached = new Promise<void>((resolve) => (reach = resolve));
    const released = new Promise<Error | undefined>((resolve) => (release = resolve));
    const previous = this.intercept;
    this.intercept = async (name, perform) => {
      if (!matching.test(name)) return previous(name, perform);
      reach();
      const error = await released;
      if (error !== undefined) throw error;
      return perform();
    };
    const end = (error?: Error) => {
      this.intercept = previous;
      release(error);
    };
    return { reached, release: end };
  }

  /** Makes the next matching operation time out. The returned function lets it take effect after all. */
  delayNext(matching: RegExp): () => Promise<unknown> {
    let delayed: (() => Promise<unknown>) | undefined;
    const previous = this.intercept;
    this.intercept = (name, perform) => {
      if (delayed !== undefined || !matching.test(name)) return previous(name, perform);
      delayed = perform;
      return Promise.reject(injected(name));
    };
    return () => delayed!();
  }

  /** Returns the storage for a new engine, which lives until the next crash. */
  attach(
    realStore: Concord,
    journalPrefix: string,
  ): Pick<OpenOptions, "journal" | "wrapFolder"> & { readonly store: Concord } {
    const process = (this.#process = { isDead: false });
    const step = <Result>(name: string, work: () => Promise<Result>) =>
      this.intercept(name, () => this.#perform(process, name, work)) as Promise<Result>;
    const real = new ConcordJournal(realStore, journalPrefix);
    const journal: Journal = {
      append: (...args) => step("journal.append", () => real.append(...args)),
      read: (...args) => real.read(...args),
      end: (...args) => step("journal.end", () => real.end(...args)),
      trim: (...args) => step("journal.trim", () => real.trim(...args)),
    };
    const store = new Proxy(realStore, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        const method = value.bind(target) as (...args: unknown[]) => Promise<unknown>;
        if (!STORE_METHODS.has(name)) return method;
        return (...args: unknown[]) => step(`store.${String(name)}`, () => method(...args));
      },
    });
    const wrapFolder = (folder: Folder): Folder => ({
      name: folder.name,
      list: (below) => step("folder.list", () => folder.list(below)),
      bytes: (below) => folder.bytes(below),
      readEnd: (name, bytes) => step(`folder.read ${name}`, () => folder.readEnd(name, bytes)),
      location: (name) => ({
        name: folder.location(name).name,
        read: (start) => step(`folder.read ${name}`, () => folder.location(name).read(start)),
        write: (bytes) => step(`folder.write ${name}`, () => folder.location(name).write(bytes)),
        remove: () => step(`folder.remove ${name}`, () => folder.location(name).remove()),
      }),
    });
    return { store, journal, wrapFolder };
  }

  async #perform<Result>(process: { isDead: boolean }, name: string, work: () => Promise<Result>): Promise<Result> {
    const check = () => {
      if (process.isDead) throw injected(name);
    };
    check();
    const fault = this.#armed?.matching.test(name) && this.#armed.steps-- === 0 ? this.#armed.fault : undefined;
    const hit = (moment: string) => {
      if (!fault?.endsWith(moment)) return;
      this.faults.push(`${fault} ${name}`);
      if (fault.startsWith("crash")) process.isDead = true;
      throw injected(name);
    };
    hit("before");
    const running = work();
    this.#running.add(running);
    const result = await running.finally(() => this.#running.delete(running));
    hit("after");
    check();
    return result;
  }
}

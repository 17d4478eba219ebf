import type { ChatSendOptions } from "../client/chat.ts";

export interface Unsent {
  readonly id: string;
  readonly conversation: string;
  readonly text: string;
  readonly fields: ChatSendOptions;
  /** When the message was written, but always after the message before it. */
  readonly orderMs: number;
}

// The part of IndexedDB that this file uses. The project's types are those of Node.js, which lacks it.
interface Request<Result> {
  readonly result: Result;
  readonly error: Error;
  onsuccess: () => void;
  onerror: () => void;
}
interface Table {
  getAll(): Request<Unsent[]>;
  put(value: Unsent): Request<unknown>;
  delete(id: string): Request<unknown>;
}
interface Database {
  createObjectStore(name: string, options: { keyPath: string }): unknown;
  transaction(name: string, mode: "readwrite"): { objectStore(name: string): Table };
}
interface Browser {
  readonly indexedDB?: { open(name: string): Request<Database> & { onupgradeneeded: () => void } };
}

const TABLE = "unsent";

const resultOf = <Result>(request: Request<Result>): Promise<Result> =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Keeps one person's unsent messages in IndexedDB, which can hold files too. Without IndexedDB, it keeps nothing. */
export class UnsentStore {
  readonly #database: Database | undefined;

  private constructor(database: Database | undefined) {
    this.#database = database;
  }

  static async open(person: string): Promise<UnsentStore> {
    try {
      const request = (globalThis as unknown as Browser).indexedDB?.open(`concord outbox ${person}`);
      if (request) request.onupgradeneeded = () => request.result.createObjectStore(TABLE, { keyPath: "id" });
      return new UnsentStore(request && (await resultOf(request)));
    } catch {
      // The user has turned storage off.
      return new UnsentStore(undefined);
    }
  }

  /** Returns the messages in the order in which they were written. */
  async all(): Promise<Unsent[]> {
    return ((await this.#run((table) => table.getAll())) ?? []).sort((a, b) => a.orderMs - b.orderMs);
  }

  async put(unsent: Unsent): Promise<void> {
    await this.#run((table) => table.put(unsent));
  }

  async delete(id: string): Promise<void> {
    await this.#run((table) => table.delete(id));
  }

  async #run<Result>(work: (table: Table) => Request<Result>): Promise<Result | undefined> {
    return this.#database && resultOf(work(this.#database.transaction(TABLE, "readwrite").objectStore(TABLE)));
  }
}

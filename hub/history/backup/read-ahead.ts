import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { ignore } from "../../../common/concurrency.ts";
import { WORKER_YOUNG_MB } from "../../load/memory.ts";
import type { PersonKey } from "../keys/keys.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Services } from "../partition/services.ts";
import type { PersonFolder, ReadRequest } from "./read-worker.ts";

export interface ListedPerson {
  readonly pseudonym: string;
  /** Undefined if the entry cannot be decrypted. */
  readonly key: PersonKey | undefined;
  /** Present once the thread has read the person's folder. */
  ahead?: PersonFolder | undefined;
}

/**
 * Yields all people page by page. Meanwhile a thread reads the folders of the next page, with blocking calls, which cost
 * a fraction of asynchronous ones. Nothing waits for the thread, so on a cold or remote disk, the backup overtakes it
 * with parallel reads.
 */
export async function* peopleReadAhead({ keys, folder }: Services): AsyncGenerator<ListedPerson[]> {
  let worker: Worker | undefined;
  let isIdle = true as boolean;
  const read = async (page: readonly ListedPerson[]): Promise<void> => {
    isIdle = false;
    const resourceLimits = { maxYoungGenerationSizeMb: WORKER_YOUNG_MB };
    worker ??= new Worker(new URL("./read-worker.ts", import.meta.url), { execArgv: [], resourceLimits });
    const request: ReadRequest = { directory: folder.name, personIds: page.flatMap(({ key }) => key?.id ?? []) };
    worker.postMessage(request);
    const [folders] = (await once(worker, "message")) as [Map<string, PersonFolder>];
    for (const person of page) person.ahead = person.key && folders.get(person.key.id);
    isIdle = true;
  };
  let current: ListedPerson[] = [];
  try {
    for await (const entries of keys.entries()) {
      const next = entries.map(({ pseudonym, open }) => ({ pseudonym, key: opened(open) }));
      // A thread that has failed stays busy, and the backup continues without it.
      if (isIdle && folder.isLocal === true && current.length > 0 && next.length > 0) read(next).catch(ignore);
      yield current;
      current = next;
    }
    yield current;
  } finally {
    void worker?.terminate();
  }
}

function opened(open: () => PersonKey): PersonKey | undefined {
  try {
    return open();
  } catch (error) {
    if (!isDamaged(error)) throw error;
    return undefined;
  }
}

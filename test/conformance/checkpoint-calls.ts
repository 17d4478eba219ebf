import type {
  CheckpointFactory,
  CheckpointMeta,
  CheckpointStore,
  CheckpointWriter,
  LoadedCheckpoint,
  Page,
} from "../../node/storage/checkpoint-store.ts";

/** Page contents by page number. */
export type Contents = ReadonlyMap<number, string>;

export const page = (number: number, text: string): Page => ({ number, bytes: new TextEncoder().encode(text) });

export function metaAt(index: number): CheckpointMeta {
  const configuration = { voters: ["0000000000000001", "00000000000000ff"], learners: ["7fffffffffffffff"] };
  return { snapshot: { index, term: 3, configuration }, machine: new TextEncoder().encode(`machine at ${index}`) };
}

const settled = (call: (done: (error: Error | undefined) => void) => void): Promise<void> =>
  new Promise((resolve, reject) => call((error) => (error === undefined ? resolve() : reject(error))));

export function open(factory: CheckpointFactory, directory: string): Promise<CheckpointStore> {
  return new Promise((resolve, reject) =>
    factory.open(directory, (error, store) =>
      store === undefined ? reject(error ?? new Error("none")) : resolve(store),
    ),
  );
}

export const close = (store: CheckpointStore): Promise<void> => settled((done) => store.close(done));
export const setAside = (factory: CheckpointFactory, directory: string): Promise<string> =>
  new Promise((resolve, reject) =>
    factory.setAside(directory, (error, place) =>
      place === undefined ? reject(error ?? new Error("none")) : resolve(place),
    ),
  );
export const destroy = (factory: CheckpointFactory, directory: string): Promise<void> =>
  settled((done) => factory.destroy(directory, done));
export const put = (writer: CheckpointWriter, pages: readonly Page[]): Promise<void> =>
  settled((done) => writer.put(pages, done));
export const remove = (writer: CheckpointWriter, numbers: readonly number[]): Promise<void> =>
  settled((done) => writer.remove(numbers, done));
export const commit = (writer: CheckpointWriter, meta: CheckpointMeta): Promise<void> =>
  settled((done) => writer.commit(meta, done));
export const verify = (store: CheckpointStore): Promise<LoadedCheckpoint> =>
  new Promise((resolve) => store.verify(resolve));

/** Loads a checkpoint, and checks that its pages arrive in ascending order. */
export async function load(store: CheckpointStore): Promise<{ result: LoadedCheckpoint; contents: Contents }> {
  const contents = new Map<number, string>();
  let last = -1;
  const result = await new Promise<LoadedCheckpoint>((resolve) =>
    store.load((pages) => {
      for (const { number, bytes } of pages) {
        if (number <= last) throw new Error(`Page ${number} came after page ${last}`);
        last = number;
        contents.set(number, new TextDecoder().decode(bytes));
      }
    }, resolve),
  );
  return { result, contents };
}

export async function write(store: CheckpointStore, index: number, contents: Contents): Promise<void> {
  const writer = store.begin();
  await put(
    writer,
    [...contents].map(([number, text]) => page(number, text)),
  );
  await commit(writer, metaAt(index));
}

// Edits modules while they load. Each process and thread of a mutant imports this first: see mutant.ts.
import { registerHooks } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
export const ORDER_VARIABLE = "CONCORD_TEST_MUTANT";

export interface Edit {
  /** Is relative to the repository's root. */
  readonly file: string;
  /** Must occur exactly once in `file`, so that an edit cannot go stale unnoticed. */
  readonly find: string;
  readonly replace: string;
}

export interface Order {
  readonly edits: readonly Edit[];
  /** The folder in which an edited module creates a file once it has been evaluated, named by the edit's position. */
  readonly receipts: string;
}

export function edited(source: string, { file, find, replace }: Edit): string {
  const parts = source.split(find);
  if (parts.length !== 2) throw new Error(`${file} has "${find}" ${parts.length - 1} times, expected once`);
  return parts.join(replace);
}

/** Applies an edit, and appends `suffix`, when this thread loads the file. */
export function editOnLoad(edit: Edit, suffix = ""): void {
  const target = pathToFileURL(join(ROOT, edit.file)).href;
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      if (url !== target) return loaded;
      return { ...loaded, source: edited(Buffer.from(loaded.source as Uint8Array).toString(), edit) + suffix };
    },
  });
}

const order = process.env[ORDER_VARIABLE];
if (order !== undefined) {
  const { edits, receipts } = JSON.parse(order) as Order;
  for (const [at, edit] of edits.entries()) {
    const receipt = JSON.stringify(join(receipts, String(at)));
    editOnLoad(edit, `\nprocess.getBuiltinModule("node:fs").writeFileSync(${receipt}, "");`);
  }
  // The `concord` command prefers the bundles, which have no edits.
  registerHooks({
    resolve: (specifier, context, nextResolve) =>
      nextResolve(specifier.replace(/\/dist\/program\/(node|hub|operator)\.js$/, "/$1/main.ts"), context),
  });
}

// The compiler writes a declaration file for each source file, but the package's exports lead to only a quarter of them.
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { ROOT } from "./root.ts";

const DIST = join(ROOT, "dist");
/** Matches the path in a declaration's relative import, without its extension. */
const IMPORTED = /(?<=\b(?:from |import ?\(?)["'])\.[^"']+(?=\.[jt]s["'])/g;

/** Lists the other declarations in dist/.npmignore. They stay in the checkout, where the compiler's projects use them. */
export function omitUnusedDeclarations(): void {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<string, { readonly types: string }>>;
  };
  const used = new Set(Object.values(exports).map(({ types }) => join(ROOT, types)));
  // The iteration of a set includes what is added to it meanwhile.
  for (const file of used)
    for (const path of readFileSync(file, "utf8").match(IMPORTED) ?? []) used.add(join(dirname(file), `${path}.d.ts`));
  const unused = globSync(join(DIST, "{common,node,hub}/**/*.d.ts")).filter((file) => !used.has(file));
  const patterns = unused.map((file) => `/${relative(DIST, file).replaceAll(sep, "/")}\n`);
  writeFileSync(join(DIST, ".npmignore"), patterns.sort().join(""));
}

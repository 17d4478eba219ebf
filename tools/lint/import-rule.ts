import { posix } from "node:path";
import { MODULES } from "./import-table.ts";
import { ALWAYS, type Module } from "./modules/module.ts";

/** Returns the innermost module that contains a source file. */
export const moduleOf = (path: string): Module | undefined =>
  MODULES.filter(({ folder }) => path.startsWith(folder)).sort((a, b) => b.folder.length - a.folder.length)[0];

/**
 * Returns whether the import table allows an import.
 *
 * @param to - a path from the repository root, or the name of a package
 */
export function mayImport(from: string, to: string, isTypeOnly = false): boolean {
  const module = moduleOf(from);
  if (module === undefined) return true;
  if (!/^(common|node|operator|hub|test|tools)\//.test(to)) return module.packages.some((name) => to.startsWith(name));
  const always = module.pure === true ? ALWAYS.pure : ALWAYS.other;
  const types = isTypeOnly ? (module.types ?? []) : [];
  return [module.folder, ...always, ...module.imports, ...types].some((allowed) =>
    allowed.endsWith("/*") ? `${posix.dirname(to)}/*` === allowed : to.startsWith(allowed),
  );
}

/** Resolves a relative import to a path from the repository root. A package keeps its name. */
export const importedPath = (from: string, source: string): string =>
  source.startsWith(".") ? posix.join(posix.dirname(from), source) : source;

import { ANY, MODULES } from "../lint/import-table.ts";

/** Returns the list of modules for the ARCHITECTURE.md of a top-level folder. */
export function mapOf(top: "node" | "operator" | "hub"): string {
  const name = (path: string): string => `\`${path.replace(`${top}/`, "").replace(/\/$/, "")}\``;
  return MODULES.filter(({ folder }) => folder.startsWith(`${top}/`))
    .map(({ folder, purpose, pure, imports, packages }) => {
      const title = folder === `${top}/` ? "top-level files" : name(folder);
      const all = imports.includes(`${top}/`) || folder === `${top}/`;
      const from = [...imports.filter((path) => path !== `${top}/`), ...packages.filter((each) => each !== ANY)];
      const reach = all ? [] : [from.length === 0 ? "Imports nothing else." : `Imports ${from.map(name).join(", ")}.`];
      return wrapped([`- **${title}**${pure ? " (pure)" : ""}: ${purpose}`, ...reach].join(" "));
    })
    .join("\n")
    .concat("\n");
}

/** Wraps a list item at 120 characters. */
const wrapped = (item: string): string => item.replace(/(?=.{119})(.{1,118}) /g, "$1\n  ");

import { MODULES } from "../lint/import-table.ts";

/** Returns the list of modules of a top-level folder, each with its purpose. */
export function mapOf(top: "common" | "node" | "operator" | "hub"): string {
  return MODULES.filter(({ folder }) => folder.startsWith(`${top}/`))
    .map(({ folder, purpose, pure }) => {
      const name = folder.slice(top.length + 1).replace(/\/$/, "");
      const title = name === "" ? "top-level files" : `\`${name}\``;
      return `${wrapped(`- **${title}**${pure ? " (pure)" : ""}: ${purpose}`)}\n`;
    })
    .join("");
}

/** Wraps a list item at 120 characters. */
const wrapped = (item: string): string => item.replace(/(?=.{119})(.{1,118}) /g, "$1\n  ");

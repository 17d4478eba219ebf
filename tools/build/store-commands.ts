// The hub's program needs the store's commands only for `concord completion`, so it takes them from the store's bundle.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Plugin } from "rolldown";
import { ROOT } from "./root.ts";

/** These files list the commands, and load each one on demand. */
const LISTS = ["node/main.ts", "node/cli/program.ts"].map((path) => join(ROOT, path));
const COMMAND = /import\("([\w./]*\/commands\/[\w-]+\.ts)"\)/g;

export const COMMANDS_ENTRY = "\0commands";

/** Generates an entry of the store's bundle that loads a command by its path in a list. */
export const commandsEntry: Plugin = {
  name: "commands-entry",
  resolveId: { filter: { id: /^\0commands$/ }, handler: (id) => id },
  load: {
    filter: { id: /^\0commands$/ },
    handler() {
      const loaders = LISTS.flatMap((list) =>
        [...readFileSync(list, "utf8").matchAll(COMMAND)].map(
          ([, path = ""]) => `"${path}": () => import(${JSON.stringify(join(dirname(list), path))})`,
        ),
      );
      return `export const commands = { ${loaders.join(", ")} };`;
    },
  },
};

/** Makes the lists load their commands through that entry. */
export const separateCommands: Plugin = {
  name: "separate-commands",
  resolveId: { filter: { id: /^\.\.\/program\/commands\.cjs$/ }, handler: (id) => ({ id, external: true }) },
  transform: {
    filter: { id: LISTS },
    handler: (code) => code.replace(COMMAND, '(await import("../program/commands.cjs")).commands["$1"]()'),
  },
};

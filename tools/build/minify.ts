import type { Plugin } from "rolldown";
import { minifySync } from "rolldown/utils";

/** The bundler starts each module with a comment that has its path, or the id of a virtual module. */
const MODULE_START = /^(?=\/\/ (?:(?:node_modules|common|node|operator|hub|\.\.)\/\S+\.\w+|\\0\S+)$)/m;
const OF_PACKAGE = /^\/\/ \S*node_modules\//;
/** The minifier keeps such a comment between statements. Removing it afterwards also restores a template's text. */
const LINE_BREAK = "\n//!\n";
const KEPT_LINE_BREAK = /\n?\/\/!\n/g;

/** Applications' bundlers need the annotations to leave out what they do not use. */
const CODEGEN = { asciiOnly: true, comments: { annotation: true } };
const OWN = { module: true, compress: false, mangle: false, codegen: { ...CODEGEN, legalComments: "inline" } } as const;
/** Other modules refer to the top-level names, and stack traces show those of functions and classes. */
const PACKAGE = { module: true, compress: false, mangle: { toplevel: false, keepNames: true }, codegen: CODEGEN };

/**
 * Minifies each module below its path, so that stack traces stay readable. Concord's code loses only whitespace, and
 * keeps a line for each statement. A module of a package becomes one line, and its local variables get short names.
 */
export const minified: Plugin = {
  name: "minified",
  generateBundle(_, files) {
    for (const file of Object.values(files))
      if (file.type === "chunk") {
        const [head = "", ...modules] = `\n${file.code}`.split(MODULE_START);
        file.code = head.slice(1) + modules.map(minify).join("");
      }
  },
};

function minify(module: string): string {
  const title = module.slice(0, module.indexOf("\n"));
  const { code, errors } = OF_PACKAGE.test(title)
    ? minifySync("module.js", module, PACKAGE)
    : minifySync("module.js", module.slice(title.length + 1, -1).replaceAll("\n", LINE_BREAK), OWN);
  if (errors[0] !== undefined) throw new Error(`Cannot minify ${title.slice(3)}: ${errors[0].message}`);
  return `${title}\n${code.replace(KEPT_LINE_BREAK, "\n")}\n`;
}

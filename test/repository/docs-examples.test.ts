import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { Child } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { buildTypes, tsc } from "./built-types.ts";
import {
  commandLines,
  commentExamples,
  DOCUMENTS,
  expectedOutput,
  fencedExamples,
  FILES,
  headings,
  links,
  namedPaths,
  ROOT,
  textOf,
  type Example,
} from "./documents.ts";
import { allCommands } from "../../tools/generate/reference.ts";

// These tests check the documents: their examples compile and run, and their commands, links and paths exist.

const PACKAGE = JSON.parse(textOf("package.json")) as {
  readonly name: string;
  readonly exports: Readonly<
    Record<string, { readonly types: string; readonly node?: string; readonly default?: string }>
  >;
  readonly scripts: Readonly<Record<string, string>>;
};

/**
 * The package's entry points, by the name a program imports, and the source each is built from. Examples are checked
 * against the built types, and run with the bundled library, which `fresh-program.ts` keeps current.
 */
const ENTRIES = Object.entries(PACKAGE.exports).map(([subpath, { types, node, default: other }]) => ({
  subpath,
  types,
  bundle: node ?? other,
  name: PACKAGE.name + subpath.slice(1),
  source: types.replace(/^\.\/dist\//, "").replace(/\.d\.ts$/, ".ts"),
}));

const EXAMPLES: readonly Example[] = [
  ...DOCUMENTS.flatMap(fencedExamples),
  ...FILES.filter((path) => /^(common|node|operator|hub)\/.*(?<!\.test)\.ts$/.test(path)).flatMap(commentExamples),
];
const titleOf = ({ path, line }: Example): string => `${path}:${line}`;

test("the entry points have sources", () => {
  expect(ENTRIES.map(({ name }) => name)).toEqual([
    "concord-kv",
    "concord-kv/client",
    "concord-kv/hub",
    "concord-kv/chat",
    "concord-kv/history",
    "concord-kv/connector",
    "concord-kv/keyv",
    "concord-kv/openfeature",
  ]);
  expect(ENTRIES.filter(({ source }) => !FILES.includes(source))).toEqual([]);
});

test("every example is a fenced TypeScript block that starts with its imports", () => {
  expect(EXAMPLES.filter(({ code }) => !/^import (type )?\{/.test(code)).map(titleOf)).toEqual([]);
  expect(EXAMPLES.map(({ path }) => path)).toEqual(expect.arrayContaining(["README.md", "node/index.ts"]));
});

const directory = temporaryFolder();

// Examples may use other packages, such as AI frameworks. Node.js finds them in the parent of a program's folder.
symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));

/** Returns the compiler's errors, each with the line of its document. */
async function typeErrors(examples: readonly Example[]): Promise<readonly string[]> {
  for (const [at, { path, code }] of examples.entries()) {
    const moved = code.replaceAll('from "./', `from "${join(ROOT, dirname(path))}/`);
    writeFileSync(join(directory, `example-${at}.mts`), moved);
  }
  const compilerOptions = {
    noEmit: true,
    declaration: false,
    rewriteRelativeImportExtensions: false,
    allowImportingTsExtensions: true,
    noUnusedLocals: false,
    paths: Object.fromEntries(ENTRIES.map(({ name, types }) => [name, [join(ROOT, types)]])),
  };
  const config = { extends: join(ROOT, "tsconfig.json"), compilerOptions, include: ["example-*.mts"] };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(config));
  const { out } = await tsc(directory, "--pretty", "false").exited;
  return (out.match(/^\S.*/gm) ?? []).map((error) =>
    error.replace(/^example-(\d+)\.mts\((\d+),\d+\):/, (_, at: string, line: string) => {
      const example = examples[Number(at)]!;
      return `${example.path}:${example.line + Number(line) - 1}`;
    }),
  );
}

test("examples compile", async () => {
  await buildTypes();
  // A wrong example proves that errors are detected.
  const wrong = { path: "README.md", line: 1, code: 'import { Concord } from "concord-kv";\nawait Concord.open(7);\n' };
  expect(await typeErrors([...EXAMPLES, wrong])).toEqual([expect.stringContaining("README.md:2 ")]);
});

/** Creates a program's folder with an installed package whose entry points resolve to the bundled library. */
function programDirectory(name: string): string {
  const program = join(directory, name);
  const installed = join(program, "node_modules", PACKAGE.name);
  mkdirSync(installed, { recursive: true });
  const files = ENTRIES.flatMap(({ subpath, bundle }, at) => {
    if (bundle === undefined) return [];
    const file = `./entry-${at}.js`;
    writeFileSync(join(installed, file), `export * from ${JSON.stringify(pathToFileURL(join(ROOT, bundle)).href)};\n`);
    return [[subpath, file]];
  });
  writeFileSync(
    join(installed, "package.json"),
    JSON.stringify({ name: PACKAGE.name, type: "module", exports: Object.fromEntries(files) }),
  );
  return program;
}

const RUNNABLE = EXAMPLES.filter((example) => expectedOutput(example).length > 0);

test("the examples in the README and the entry point state their output", () => {
  expect(RUNNABLE.map(({ path }) => path)).toEqual(expect.arrayContaining(["README.md", "node/index.ts"]));
});

test.each(["queries", "watches", "conditional-writes", "diff-and-revert"])(
  "docs/develop/%s.md has an example that is run",
  (page) => {
    expect(RUNNABLE.map(({ path }) => path)).toContain(`docs/develop/${page}.md`);
  },
);

// The recording of the last release repeats most examples of the manual.
const DISTINCT = RUNNABLE.filter(({ code }, at) => RUNNABLE.findIndex((each) => each.code === code) === at);

test.each(DISTINCT.map((example, at) => [titleOf(example), example, at] as const))(
  "%s exits cleanly and prints the stated output",
  async (_, example, at) => {
    const program = programDirectory(String(at));
    // Loading the type stripper in each process would take longer than most examples.
    writeFileSync(join(program, "example.mjs"), stripTypeScriptTypes(example.code));
    const { status, out, err } = await Child.node(["example.mjs"], { cwd: program, input: "" }).exited;
    expect(err).toBe("");
    expect(out.trimEnd().split("\n")).toEqual(expectedOutput(example));
    expect(status).toBe(0);
  },
);

const COMMANDS = DOCUMENTS.flatMap((path) => commandLines(path).map((line) => ({ path, line })));

test("scripts that are named anywhere exist", () => {
  const texts = FILES.filter((path) => /\.(md|ts|js|ya?ml|tpl)$|^Dockerfile$|^\.ci\//.test(path));
  const named = texts.flatMap((path) =>
    [...textOf(path).matchAll(/\bnpm (?:run |(?=start\b|test\b))([a-z][a-z0-9:]*)/g)].map(([, name = ""]) => ({
      path,
      name,
    })),
  );
  expect(named.map(({ name }) => name)).toEqual(expect.arrayContaining(["start", "test", "generate"]));
  expect(named.filter(({ name }) => !(name in PACKAGE.scripts))).toEqual([]);
});

test("commands and flags of the executable that documents name exist", () => {
  const commands = allCommands();
  const named = COMMANDS.filter(({ line }) => /^concord [a-z]/.test(line));
  expect(named.map(({ line }) => line)).toEqual(expect.arrayContaining(["concord dev"]));
  const unknown = named.flatMap(({ path, line }) => {
    const at = `${path}: ${line}`;
    const found = commands.find((each) => `${line} `.startsWith(`concord ${each.path} `));
    // A document may name a command group, such as `concord snapshot`.
    if (found === undefined) return commands.some((each) => `concord ${each.path}`.startsWith(`${line} `)) ? [] : [at];
    const flags = new Set(["--help", ...found.command.options.map(({ long }) => long)]);
    const missing = (line.match(/(?<= )--[a-z-]+/g) ?? []).filter((flag) => !flags.has(flag));
    return missing.map((flag) => `${at}: no ${flag}`);
  });
  expect(unknown).toEqual([]);
});

test("all documents use the same Helm release and namespace", () => {
  const notes = "charts/concord-operator/templates/NOTES.txt";
  const lines = [...DOCUMENTS, notes].flatMap((path) => commandLines(path).map((line) => ({ path, line })));
  const releases = lines.filter(({ line }) => /^helm (install|upgrade|uninstall|rollback) /.test(line));
  expect(releases.map(({ path }) => path)).toEqual(
    expect.arrayContaining(["docs/operate/kubernetes.md", "charts/concord-operator/README.md"]),
  );
  expect(
    releases.filter(
      ({ line }) => !/^helm \w+ concord-(operator .*--namespace concord-system|hub .*--namespace hub)\b/.test(line),
    ),
  ).toEqual([]);
});

test("links resolve to a file and a heading", () => {
  const broken = DOCUMENTS.flatMap((path) =>
    links(path)
      .filter(({ to, heading }) => {
        if (!existsSync(join(ROOT, to))) return true;
        return heading !== undefined && !(to.endsWith(".md") && headings(to).includes(heading));
      })
      .map(({ to, heading }) => `${path}: ${to}${heading === undefined ? "" : `#${heading}`}`),
  );
  expect(broken).toEqual([]);
});

test("the manual's index lists every page", () => {
  const listed = new Set(links("docs/README.md").map(({ to }) => to));
  expect(DOCUMENTS.filter((path) => path.startsWith("docs/") && !listed.has(path))).toEqual(["docs/README.md"]);
});

test("source files that documents name by the end of their path exist", () => {
  const named = DOCUMENTS.flatMap((path) =>
    (textOf(path).match(/(?<![\w*./<>-])\w[\w./-]*\.ts\b/g) ?? []).map((end) => ({ path, end })),
  );
  expect(named.map(({ end }) => end)).toContain("raft/voting.ts");
  expect(named.filter(({ end }) => !FILES.some((file) => `/${file}`.endsWith(`/${end}`)))).toEqual([]);
});

test("paths that documents name exist", () => {
  const named = DOCUMENTS.flatMap((path) => namedPaths(path).map((to) => ({ path, to })));
  expect(named.map(({ to }) => to)).toEqual(expect.arrayContaining(["charts/concord-operator"]));
  expect(
    named.filter(({ path, to }) => !existsSync(join(ROOT, to)) && !existsSync(join(ROOT, dirname(path), to))),
  ).toEqual([]);
});

import { createRequire } from "node:module";
import { join } from "node:path";
import ts from "typescript";

/** Entry points of the package, by the name a program imports, with their types in a checkout in which it was built. */
const ENTRIES = { "concord-kv": "dist/node/index.d.ts", "concord-kv/client": "dist/node/client/index.d.ts" };

/**
 * A program for each entry point that names everything it exports, with all members: it compiles as long as they are there.
 */
export function libraryNames(checkout: string): readonly string[] {
  const files = Object.values(ENTRIES).map((path) => join(checkout, path));
  const program = ts.createProgram(files, {
    ...{ module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2023, strict: true, skipLibCheck: true },
    ...{ types: ["node"], typeRoots: [join(checkout, "node_modules/@types")] },
  });
  const checker = program.getTypeChecker();
  return Object.keys(ENTRIES).map((entry, at) => {
    // A class or a constant may be exported as a type only.
    const values = createRequire(join(checkout, "package.json"))(entry) as object;
    const source = program.getSourceFile(files[at]!)!;
    const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(source)!).map((symbol) => ({
      name: symbol.name,
      target: symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
    }));
    const lines = exported.flatMap(({ name, target }) => [
      ...(target.flags & ts.SymbolFlags.Type && !isGeneric(target)
        ? [has(name, membersOf(checker.getDeclaredTypeOfSymbol(target)))]
        : []),
      ...(target.flags & ts.SymbolFlags.Value
        ? [has(`typeof ${name}`, membersOf(checker.getTypeOfSymbolAtLocation(target, source)))]
        : []),
    ]);
    return [
      `import { ${exported.map(({ name }) => `${name in values ? "" : "type "}${name}`).join(", ")} } from "${entry}";`,
      "",
      "type Has<T, Name extends T extends unknown ? keyof T : never> = Name;",
      "",
      `export type Names = [${lines.join(", ")}];`,
      "",
    ].join("\n");
  });
}

/** Its members are those of its arguments: that it is imported has to do. */
const isGeneric = ({ declarations = [] }: ts.Symbol): boolean =>
  declarations.some((each) => ts.isTypeAliasDeclaration(each) && each.typeParameters !== undefined);

const has = (type: string, members: readonly string[]): string =>
  members.length === 0 ? type : `Has<${type}, ${members.map((name) => JSON.stringify(name)).join(" | ")}>`;

/** The public ones that the package declares, and not its language. */
function membersOf(type: ts.Type): readonly string[] {
  const types = type.isUnion() ? type.types : [type];
  const names = types
    .flatMap((each) => each.getProperties())
    .filter(({ name, declarations = [] }) => /^\w+$/.test(name) && declarations.some(isOwn))
    .map(({ name }) => name);
  return [...new Set(names)].filter((name) => name !== "prototype");
}

const isOwn = (declaration: ts.Declaration): boolean =>
  !/\/(lib\.[^/]*|@types\/.*)\.d\.ts$/.test(declaration.getSourceFile().fileName) &&
  (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) === 0;

import { createRequire } from "node:module";
import { join } from "node:path";
import ts from "typescript";

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, { readonly types: string; readonly default?: string }>>;
}

/**
 * Generates a program for each entry point that names every export and member, and compiles only while they all exist.
 */
export function libraryNames(checkout: string): readonly string[] {
  const require = createRequire(join(checkout, "package.json"));
  const manifest = require("./package.json") as Manifest;
  const files = Object.values(manifest.exports).map(({ types }) => join(checkout, types));
  const program = ts.createProgram(files, {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2023,
    strict: true,
    skipLibCheck: true,
    types: ["node"],
    typeRoots: [join(checkout, "node_modules/@types")],
  });
  const checker = program.getTypeChecker();
  return Object.entries(manifest.exports).map(([subpath, { default: bundle }], at) => {
    const entry = manifest.name + subpath.slice(1);
    // A class or a constant may be exported as a type only, and an entry point may have nothing but types.
    const values = bundle === undefined ? {} : (require(entry) as object);
    const source = program.getSourceFile(files[at]!)!;
    const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(source)!).map((symbol) => ({
      name: symbol.name,
      target: symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
    }));
    const lines = exported.flatMap(({ name, target }) => [
      ...(target.flags & ts.SymbolFlags.Type && !isGeneric(target)
        ? [has(name + typeArguments(target), membersOf(checker.getDeclaredTypeOfSymbol(target)))]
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

/** The members of a generic type alias depend on its arguments, so only its import is checked. */
const isGeneric = ({ declarations = [] }: ts.Symbol): boolean =>
  declarations.some((each) => ts.isTypeAliasDeclaration(each) && each.typeParameters !== undefined);

/** Returns the type arguments of a generic class or interface. `never` satisfies every constraint. */
function typeArguments({ declarations = [] }: ts.Symbol): string {
  const declaration = declarations.find((each) => ts.isInterfaceDeclaration(each) || ts.isClassDeclaration(each));
  const required = declaration?.typeParameters?.filter((each) => each.default === undefined) ?? [];
  return required.length === 0 ? "" : `<${required.map(() => "never").join(", ")}>`;
}

const has = (type: string, members: readonly string[]): string =>
  members.length === 0 ? type : `Has<${type}, ${members.map((name) => JSON.stringify(name)).join(" | ")}>`;

/** Returns the public members that the package declares, without the built-in ones. */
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

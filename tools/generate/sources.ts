/** Reads declarations and their TSDoc from the sources. It only parses files, which is much faster than a type check. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import ts from "typescript";

const ROOT = new URL("../..", import.meta.url).pathname;
const parsed = new Map<string, ts.SourceFile>();

/** Parses a file, given by its path from the root of the repository. */
export function sourceOf(path: string): ts.SourceFile {
  const file =
    parsed.get(path) ?? ts.createSourceFile(path, readFileSync(join(ROOT, path), "utf8"), ts.ScriptTarget.Latest, true);
  parsed.set(path, file);
  return file;
}

/** Whether a name stands for a type or for a value. A schema and its type often have the same name. */
type Meaning = "type" | "value";

/**
 * Finds the declaration of a name such as `Row` or `schema.Page`, in the file or in a file that it imports.
 *
 * @throws Error if the name is not declared in the repository.
 */
export function declarationOf(file: ts.SourceFile, name: string, meaning: Meaning): ts.NamedDeclaration {
  const found = search(file, name, meaning);
  if (found === undefined) throw new Error(`${file.fileName} neither declares nor imports the ${meaning} ${name}`);
  return found;
}

function search(file: ts.SourceFile, name: string, meaning: Meaning): ts.NamedDeclaration | undefined {
  const own = file.statements
    .flatMap((each) => declaredBy(each, meaning))
    .find((each) => each.name?.getText() === name);
  if (own !== undefined) return own;
  for (const statement of file.statements) {
    if (!ts.isImportDeclaration(statement) && !ts.isExportDeclaration(statement)) continue;
    const original = nameInModule(statement, name);
    if (original === undefined || statement.moduleSpecifier === undefined) continue;
    const path = join(dirname(file.fileName), statement.moduleSpecifier.getText().slice(1, -1));
    const found = search(sourceOf(path), original, meaning);
    if (found !== undefined) return found;
  }
  return undefined;
}

function declaredBy(statement: ts.Statement, meaning: Meaning): readonly ts.NamedDeclaration[] {
  if (ts.isClassDeclaration(statement)) return [statement];
  if (meaning === "type")
    return ts.isInterfaceDeclaration(statement) || ts.isTypeAliasDeclaration(statement) ? [statement] : [];
  if (ts.isVariableStatement(statement)) return statement.declarationList.declarations;
  return ts.isFunctionDeclaration(statement) ? [statement] : [];
}

/** Returns what `name` is called in the module of an import or of an `export *`, if it can come from there. */
function nameInModule(statement: ts.ImportDeclaration | ts.ExportDeclaration, name: string): string | undefined {
  if (ts.isExportDeclaration(statement)) return statement.exportClause === undefined ? name : undefined;
  const bindings = statement.importClause?.namedBindings;
  if (bindings === undefined) return undefined;
  const [namespace, inside] = name.split(".");
  if (ts.isNamespaceImport(bindings)) return bindings.name.text === namespace ? inside : undefined;
  const imported = bindings.elements.find((each) => each.name.text === name);
  return (imported?.propertyName ?? imported?.name)?.text;
}

/** Returns the text of a declaration's doc comment, or of one of its tags, on one line. It is empty if there is none. */
export function docOf(node: ts.Node, tag?: string): string {
  const doc = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc);
  const part = tag === undefined ? doc : doc?.tags?.find(({ tagName }) => tagName.text === tag);
  return (ts.getTextOfJSDocComment(part?.comment) ?? "").replace(/\s+/g, " ").replace(/\{@link (\S+?) ?\}/g, "`$1`");
}

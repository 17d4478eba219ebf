/** Describes the JSON of a type, with one line for each field. */
import ts from "typescript";

const ABSENT = ts.TypeFlags.Undefined | ts.TypeFlags.Void;
const UNCHECKED = ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.TypeParameter;
const PRIMITIVE = ts.TypeFlags.StringLike | ts.TypeFlags.NumberLike | ts.TypeFlags.BooleanLike | ts.TypeFlags.Null;

/** A part of a value: what it adds to the value's path, its possible types, and whether it can be missing. */
type Part = readonly [step: string, types: readonly ts.Type[], isOptional?: boolean];

export class JsonShapes {
  readonly #checker: ts.TypeChecker;
  readonly #named: ReadonlyMap<string, ts.Type>;

  /** @param named - the types that other types refer to as `<name>`, instead of repeating their fields */
  constructor(checker: ts.TypeChecker, named: ReadonlyMap<string, ts.Type>) {
    this.#checker = checker;
    this.#named = named;
  }

  /**
   * Returns lines such as `args.files[].name?: string`.
   *
   * @throws Error if a part of the type does not survive `JSON.stringify`, such as a Map.
   */
  linesOf(path: string, type: ts.Type): string[] {
    return this.#lines(path, [type], false, []);
  }

  #lines(path: string, types: readonly ts.Type[], isOptional: boolean, enclosing: readonly ts.Type[]): string[] {
    const all = [...new Set(types.flatMap(variantsOf))];
    const present = all.filter(({ flags }) => (flags & (ABSENT | ts.TypeFlags.Never)) === 0);
    const named = [...this.#named].filter(
      ([name, type]) => name !== path && variantsOf(type).every((each) => present.includes(each)),
    );
    const kinds = present.map((type) => {
      const [name] = named.find(([, each]) => variantsOf(each).includes(type)) ?? [];
      if (name !== undefined) return `<${name}>`;
      return enclosing.includes(type) ? "nested" : this.#kindOf(path, type);
    });
    const ofKind = (kind: string): ts.Type[] => present.filter((_, at) => kinds[at] === kind);
    const parts = [
      ...this.#fields(ofKind("object")),
      ...this.#items(ofKind("array")),
      ...ofKind("stream").flatMap((type) => this.#stream(type)),
    ];
    const mark = present.length > 0 && (isOptional || present.length < all.length) ? "?" : "";
    return [
      `${path}${mark}: ${summaryOf(kinds)}`,
      ...parts.flatMap(([step, inner, mayBeMissing = false]) =>
        this.#lines(path + step, inner, mayBeMissing, [...enclosing, ...ofKind("object"), ...ofKind("array")]),
      ),
    ];
  }

  #kindOf(path: string, type: ts.Type): string {
    const checker = this.#checker;
    if ((type.flags & UNCHECKED) !== 0) return "any";
    if ((type.flags & PRIMITIVE) !== 0) return checker.typeToString(type);
    if (checker.isArrayType(type) || checker.isTupleType(type)) return "array";
    const name = type.getSymbol()?.name;
    // A frame can carry bytes or start a stream, but only in place of a whole value.
    const isWhole = /^\w+(\(item\))?$/.test(path);
    if (isWhole && (name === "Uint8Array" || name === "Buffer")) return "bytes";
    if (isWhole && name === "Stream") return "stream";
    const isCode = (each: ts.Type): boolean => each.getCallSignatures().length > 0;
    const isData = !isCode(type) && !type.getProperties().some((each) => isCode(checker.getTypeOfSymbol(each)));
    if (isData && (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection | ts.TypeFlags.NonPrimitive)) !== 0)
      return "object";
    throw new Error(`${path} has the type ${checker.typeToString(type)}, which JSON cannot carry. Use plain data`);
  }

  /** Lists each variant by itself if a field tells the variants apart, and otherwise merges them. */
  #fields(objects: readonly ts.Type[]): Part[] {
    const names = [...new Set(objects.flatMap((type) => type.getProperties().map(({ name }) => name)))].sort();
    const tag = objects.length > 1 ? names.find((name) => this.#isTag(objects, name)) : undefined;
    if (tag !== undefined) return this.#variants(objects, tag);
    const values = objects.flatMap((type) => this.#checker.getIndexInfosOfType(type).map((index) => index.type));
    const fields = names.map((name): Part => {
      const types = objects.flatMap((type) => this.#typeOfField(type, name) ?? []);
      const isOptional = objects.some(
        (type) => ((type.getProperty(name)?.flags ?? -1) & ts.SymbolFlags.Optional) !== 0,
      );
      return [`.${name}`, types, isOptional];
    });
    return values.length === 0 ? fields : [...fields, [".*", values]];
  }

  #variants(objects: readonly ts.Type[], tag: string): Part[] {
    const fields = objects.flatMap((type) =>
      this.#tagsOf(type, tag).flatMap((value) =>
        this.#fields([type])
          .filter(([step]) => step !== `.${tag}`)
          .map(([step, ...rest]): Part => [`(${tag}=${value})${step}`, ...rest]),
      ),
    );
    const tags = objects.flatMap((type) => this.#typeOfField(type, tag) ?? []);
    return [[`.${tag}`, tags], ...fields.sort(([a], [b]) => (a < b ? -1 : 1))];
  }

  #isTag(objects: readonly ts.Type[], name: string): boolean {
    const tags = objects.map((type) => this.#tagsOf(type, name));
    return tags.every((each) => each.length > 0) && new Set(tags.flat()).size === tags.flat().length;
  }

  /** Returns the values of a field if all of them are string literals, and otherwise none. */
  #tagsOf(object: ts.Type, name: string): string[] {
    const type = this.#typeOfField(object, name);
    return type === undefined ? [] : literalsOf(type);
  }

  #items(arrays: readonly ts.Type[]): Part[] {
    const items = arrays.flatMap((type) =>
      this.#checker
        .getTypeArguments(type as ts.TypeReference)
        .map((item, at) => ({ step: this.#checker.isTupleType(type) ? `[${at}]` : "[]", item })),
    );
    return [...Map.groupBy(items, ({ step }) => step)].map(([step, group]) => [step, group.map(({ item }) => item)]);
  }

  #stream(type: ts.Type): Part[] {
    const types = this.#checker.getTypeArguments(type as ts.TypeReference);
    return [
      ["(head)", types.slice(0, 1)],
      ["(item)", types.slice(1, 2)],
    ];
  }

  #typeOfField(object: ts.Type, name: string): ts.Type | undefined {
    const field = object.getProperty(name);
    return field && this.#checker.getTypeOfSymbol(field);
  }
}

const variantsOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type]);

/** Returns the values of a union of string literals. It returns none for any other type. */
export function literalsOf(type: ts.Type): string[] {
  const types = variantsOf(type);
  return types.every((each) => each.isStringLiteral()) ? types.map(({ value }) => value) : [];
}

function summaryOf(kinds: readonly string[]): string {
  const isBoolean = kinds.includes("true") && kinds.includes("false");
  const names = kinds.map((kind) => (isBoolean && (kind === "true" || kind === "false") ? "boolean" : kind));
  return [...new Set(names)].sort().join(" | ") || "none";
}

/** Reads a `.env` file in a given dialect, or finds out whether the dialect matters. */
import { textOf } from "../../common/text/utf8.ts";
import { type Assignment, configOf, hasRepeats, unlessRejected } from "./assignments.ts";
import { type Input, inputError, lineLocator, type Locate, quote, warningFor } from "./entry.ts";
import { type Dialect, type DialectName, DIALECTS, type Written } from "./env-dialects.ts";
import { NESTING_MAX, type Scope, TOO_DEEP } from "./env-references.ts";
import { BLANK_OR_COMMENT, NOTE_START, readPortableEnv, Scanner } from "./env.ts";

const NAME = /[ \t]*(?:export[ \t]+)?(["']?)([\p{L}\p{M}\p{N}_./[\]-]+)\1/uy;
const VERCEL_HEADER = /^# Created by Vercel CLI/m;
const JAVA_ESCAPE = /\\[:=]|\\u[\dA-Fa-f]{4}/;
/** References may add this many characters to a file. */
const EXPANDED_MAX = 16 * 1024 * 1024;

interface Variable {
  readonly name: string;
  /** Undefined for a name on its own, which stands for a variable of the environment. */
  readonly written: Written | undefined;
  readonly at: number;
}

/** What one dialect makes of a file. */
interface Reading {
  readonly assignments: Assignment[];
  /** The names of values in which a reference stays as it is written. */
  readonly kept: Set<string>;
  readonly unset: Variable[];
  isDoubtful: boolean;
}

/** @param dialect - if omitted, a file is read only if the dialects that it could be written for agree */
export function readEnv(fileText: string, name: string, dialect?: DialectName): Input {
  const text = fileText.replace(/\r\n?/g, "\n");
  const locate = lineLocator(name, text);
  if (NOTE_START.test(text)) return readPortableEnv(text, locate);
  if (dialect !== undefined) return inputOf(read(text, DIALECTS[dialect], locate), locate);
  const isPulled = VERCEL_HEADER.test(text);
  const portable = unlessRejected(() => readPortableEnv(text, locate));
  if (portable !== undefined && !hasRepeats(portable))
    return isPulled ? portable : { ...portable, warnings: literalWarnings(portable, text) };
  return inputOf(isPulled ? read(text, DIALECTS.vercel, locate) : agreedReading(text, locate), locate);
}

/** Names the values that are stored as written, although a program that reads such files would decode them. */
function literalWarnings({ entries, locate }: Input, text: string): string[] {
  const all = entries.map(({ key, value }) => ({ name: textOf(key) ?? "", value: textOf(value) ?? "" }));
  const compose = text.includes("$") ? unlessRejected(() => read(text, DIALECTS.compose, locate)) : undefined;
  const names = (isOdd: (value: string, at: number) => boolean): string[] =>
    all.filter(({ value }, at) => isOdd(value, at)).map(({ name }) => name);
  return [
    ...warningFor(
      names((value, at) => value.includes("$") && (compose?.assignments[at]?.value ?? value) !== value),
      (keys) => `A $ in ${keys} is stored as it is written. To expand it, pass --format compose or --format dotenv`,
    ),
    ...warningFor(
      names((value) => JAVA_ESCAPE.test(value)),
      (keys) =>
        `A backslash in ${keys} is stored as it is written. If this is a file of Java, pass --format properties`,
    ),
  ];
}

function agreedReading(text: string, locate: Locate): Reading {
  const readings = (["laravel", "compose", "dotenv"] as const).flatMap((dialect) => {
    const reading = unlessRejected(() => read(text, DIALECTS[dialect], locate));
    return reading === undefined ? [] : [{ dialect, ...reading }];
  });
  const likely = readings.some(({ isDoubtful }) => !isDoubtful)
    ? readings.filter(({ isDoubtful }) => !isDoubtful)
    : readings;
  // If no dialect can read the file, the most lenient one reports why.
  const [first = read(text, DIALECTS.dotenv, locate)] = likely;
  const flags = `--format ${readings
    .map(({ dialect }) => dialect)
    .join(", ")
    .replace(/, (?=\w+$)/, " or ")}`;
  const [unset] = first.unset;
  if (unset !== undefined)
    throw inputError(
      locate(unset.at),
      `expected NAME=value. Correct the line, or skip names without a value with ${flags}`,
    );
  const disputed = first.assignments.find(
    ({ value }, at) => value.endsWith(" \\") || likely.some(({ assignments }) => assignments[at]?.value !== value),
  );
  if (disputed === undefined) return first;
  throw inputError(
    locate(disputed.at),
    `programs differ in how they read the #, $, quotes or backslashes in the value of ${quote(disputed.name)}. ` +
      `Name the one that the file is for with ${flags}, or put the value in single quotes`,
  );
}

function inputOf({ assignments, kept, unset }: Reading, locate: Locate): Input {
  return configOf(assignments, locate, [
    ...warningFor(
      [...kept],
      (keys) =>
        `A reference in ${keys} is stored as it is written, because no earlier line of the file gives it a value`,
    ),
    ...warningFor(
      unset.map(({ name }) => name),
      (keys) => `Skipped ${keys} without a value. For an empty value, add =`,
    ),
  ]);
}

function read(text: string, dialect: Dialect, locate: Locate): Reading {
  const variables = variablesOf(text, dialect, locate);
  const reading: Reading = { assignments: [], kept: new Set(), unset: [], isDoubtful: false };
  const values = new Map<string, string>();
  const ahead = new Map(dialect.looksAhead ? variables.map((each) => [each.name, each]) : []);
  /** The variables that are being decoded. A reference to one of them is a cycle. */
  const open = new Set<string>();
  let expanded = 0;
  const decode = ({ name, written, at }: Variable): string | undefined => {
    if (written === undefined || open.has(name)) return undefined;
    const fail = (reason: string): never => {
      throw inputError(locate(at), `the value of ${quote(name)} ${reason}`);
    };
    const scope: Scope = {
      get(other) {
        const later = ahead.get(other);
        const value = values.get(other) ?? (later && decode(later));
        expanded += 1 + (value?.length ?? 0);
        if (expanded > EXPANDED_MAX) fail(`makes references expand to more than ${EXPANDED_MAX} characters. Use fewer`);
        if (value !== undefined) values.set(other, value);
        return value;
      },
      keep(reference) {
        reading.kept.add(name);
        return reference;
      },
      doubt: () => void (reading.isDoubtful = true),
      fail,
    };
    if (open.add(name).size > NESTING_MAX) fail(TOO_DEEP);
    const value = dialect.decode(written, scope);
    open.delete(name);
    return value;
  };
  for (const variable of variables) {
    const { name, at } = variable;
    const value = decode(variable);
    if (value === undefined) reading.unset.push(variable);
    else {
      values.set(name, value);
      reading.assignments.push({ name, value, at });
    }
  }
  return reading;
}

function variablesOf(text: string, dialect: Dialect, locate: Locate): Variable[] {
  const scanner = new Scanner(text);
  const variables: Variable[] = [];
  while (!scanner.isDone) {
    const at = scanner.position;
    if (scanner.take(BLANK_OR_COMMENT) !== null) continue;
    const name = scanner.take(NAME)?.[2];
    const hasValue = name !== undefined && scanner.take(dialect.equals) !== null;
    const written = hasValue ? scanner.take(dialect.value)?.groups : undefined;
    if (name !== undefined && hasValue === (written !== undefined) && scanner.take(BLANK_OR_COMMENT) !== null)
      variables.push({ name, written, at });
    else if (!hasValue) throw inputError(locate(at), "expected NAME=value. Correct the line, or put # before it");
    else {
      const problem =
        written?.["bare"] === undefined ? "has no closing quote, or text after its closing quote" : "has a space";
      throw inputError(
        locate(at),
        `the value of ${quote(name)} ${problem}. Put it in quotes of a kind that it does not contain`,
      );
    }
  }
  return variables;
}

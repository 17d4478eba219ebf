import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import type { Row } from "../../client/store/row.ts";
import { ConcordError } from "../../../common/errors.ts";
import { quotedText } from "../../contract/text.ts";
import { decodeText, variable } from "../../../common/text/file-text.ts";
import { isJsonDocument, isJsonType, parseJson } from "../../../common/text/json-text.ts";
import { promptYesNo } from "../confirm.ts";
import { addClientOptions, type ClientOptions, type CommandIo, readInput, withStore } from "../context.ts";
import { examples, print, rowJson } from "../output.ts";
import { commandLine } from "../undo-command.ts";

interface EditFlags extends ClientOptions {
  readonly json?: boolean;
}

interface Draft {
  readonly path: string;
  readonly original: string;
  readonly isJson: boolean;
}

const IS_WINDOWS = process.platform === "win32";

export function registerEdit(program: Command, io: CommandIo): void {
  addClientOptions(program.command("edit <key>"), io)
    .description("edit a value in $VISUAL or $EDITOR; the key keeps its lease, time to live and content type")
    .option("--json", "save only valid JSON; the default for a JSON object, array or content type")
    .option("--no-json", "save any text")
    .addHelpText("after", examples("edit flags/dark-mode"))
    .action((key: string, options: EditFlags) => edit(key, options, io));
}

async function edit(key: string, options: EditFlags, io: CommandIo): Promise<void> {
  const editor = editorOf(io);
  const row = await withStore(options, (store) => store.read(key));
  const original = row === undefined ? "" : textOf(row);
  const isJson = options.json ?? (isJsonType(row?.contentType) || isJsonDocument(original));
  // Only the user can enter this directory, which matters because the value may be a secret.
  const directory = await mkdtemp(join(tmpdir(), "concord-edit-"));
  const draft = { path: join(directory, isJson ? "value.json" : "value.txt"), original, isJson };
  await writeFile(draft.path, original);
  try {
    const text = await editedText(editor, draft, io);
    if (text === original) print(io, options.output, { updated: false }, () => "No changes\n");
    else {
      const result = await save({ key, row, text }, options, io);
      print(io, options.output, result, () => `OK, revision ${result.revision}\n`);
    }
  } catch (error) {
    if (!ConcordError.is(error)) throw error;
    throw new ConcordError(error.code, `${error.message}. Your text is in ${draft.path}`, { cause: error });
  }
  await rm(directory, { recursive: true, force: true });
}

function editorOf(io: CommandIo): string {
  const editor = variable(io.env, "VISUAL", "EDITOR");
  if (editor !== undefined) return editor;
  if (io.terminal?.() !== undefined) return IS_WINDOWS ? "notepad" : "vi";
  throw new ConcordError("CONCORD_USAGE", "There is no terminal for an editor. Set EDITOR, or use concord put");
}

function textOf(row: Row): string {
  const { valueText = row.value.length === 0 ? "" : undefined } = rowJson(row);
  if (valueText !== undefined && !valueText.includes("\0")) return valueText;
  const message = `The value of ${quotedText(row.key)} is not text. Use concord get --raw and concord put --file`;
  throw new ConcordError("CONCORD_USAGE", message);
}

/** Reopens the editor until the text is valid or the user gives up. */
async function editedText(editor: string, draft: Draft, io: CommandIo): Promise<string> {
  for (;;) {
    await runEditor(editor, draft.path, io);
    try {
      return checkedText(await readInput(io, draft.path), draft);
    } catch (error) {
      if (!ConcordError.is(error) || (await io.wasTyped?.()) !== true) throw error;
      if (!(await promptYesNo(io, `${error.message}\nEdit it again?`))) throw error;
    }
  }
}

function checkedText(bytes: Uint8Array, { original, isJson }: Draft): string {
  if (Buffer.from(original).equals(bytes)) return original;
  const saved = decodeText(bytes, "The edited value", "CONCORD_USAGE");
  // Most editors add a final newline, which would change a value such as a password.
  const text = original.endsWith("\n") ? saved : saved.replace(/\r?\n$/, "");
  if (text === original) return text;
  if (text === "") throw new ConcordError("CONCORD_USAGE", 'The edited value is empty. To store that, put ""');
  if (isJson) parseJson(text, "The edited value", "CONCORD_USAGE");
  return text;
}

/** As in git, the shell interprets the variable, so that it can have arguments: `code --wait`. */
async function runEditor(editor: string, path: string, io: CommandIo): Promise<void> {
  // Ctrl-C reaches the whole process group, but it is meant for the editor.
  const ignore = (): void => undefined;
  process.on("SIGINT", ignore);
  try {
    const env = { ...process.env, ...io.env, CONCORD_EDIT_PATH: path };
    const argument = IS_WINDOWS ? '"%CONCORD_EDIT_PATH%"' : '"$CONCORD_EDIT_PATH"';
    const child = spawn(`${editor} ${argument}`, { shell: true, stdio: "inherit", env });
    const [status, signal] = (await once(child, "exit")) as [number | null, string | null];
    if (status === 0) return;
    const reason = `exited with ${signal ?? `status ${status ?? 0}`}`;
    throw new ConcordError("CONCORD_CANCELLED", `The editor ${quotedText(editor)} ${reason}, so nothing was saved`);
  } finally {
    process.off("SIGINT", ignore);
  }
}

function save(
  { key, row, text }: { readonly key: string; readonly row: Row | undefined; readonly text: string },
  options: EditFlags,
  io: CommandIo,
): Promise<{ readonly revision: number }> {
  const replace = (current: Row | undefined): string => {
    if (current?.modRevision === row?.modRevision) return text;
    const event = current === undefined ? "deleted" : `written at revision ${current.modRevision}`;
    const next = `Review that with ${commandLine(io, options, ["history", key])}, then edit it again`;
    throw new ConcordError(
      "CONCORD_CONDITION_FAILED",
      `${quotedText(key)} was ${event} while you were editing. ${next}`,
    );
  };
  return withStore(options, (store) => store.update(key, replace));
}

import type { Command } from "commander";
import type { Client } from "../../client/connect.ts";
import { ConcordError } from "../../contract/errors.ts";
import { HttpConnection } from "../../client/http-connection.ts";
import { idempotencyHeader, restCall } from "../../client/rest-call.ts";
import type { TxnAnswer, TxnRequest, TxnResult } from "../../contract/rest.ts";
import { TXN_OPERATIONS_MAX } from "../../contract/rest-limits.ts";
import { bytesOf } from "../../client/store/checks.ts";
import { op, type Selection, when } from "../../client/store/operations.ts";
import type { Compare, Operation, OperationReply } from "../../contract/wire/types.ts";
import { decodeText } from "../../text/file-text.ts";
import { parseJson } from "../../text/json-text.ts";
import {
  addClientOptions,
  atAnyEndpoint,
  type ClientOptions,
  type CommandIo,
  leaseId,
  optionalNumber,
  readInput,
  readJson,
  wholeNumber,
  withStore,
} from "../context.ts";
import { examples, print, shown } from "../output.ts";
import { reportUnread, type RowFlags, selectionOf, toOption, whereOption } from "../row-flags.ts";

interface WriteFlags extends ClientOptions, RowFlags {
  readonly ifRevision?: string;
  readonly ifAbsent?: boolean;
  readonly idempotencyKey?: string;
}

interface PutFlags extends WriteFlags {
  readonly file?: string;
  readonly ttl?: string;
  readonly lease?: string;
  readonly compress?: boolean;
}

const MS_PER_SECOND = 1000;
/** They become compares of a txn, and a txn has no `where`. */
const CONDITIONS = ["ifRevision", "ifAbsent"];
const IF_FITS = "write only if the row exists and fits this filter";

/** `concord put`, `merge`, `add`, `touch`, `del`, `txn`. */
export function registerKv(program: Command, io: CommandIo): void {
  addWriteOptions(addClientOptions(program.command("put <key> [value]"), io))
    .description("write a value; without one, read it from standard input, including the line end that echo adds")
    .option("--file <path>", "read the value from a file")
    .option("--ttl <seconds>", "delete the key after this time")
    .option("--lease <id>", "attach the key to a lease")
    .option("--compress", "store the value compressed; default: only if it is long")
    .option("--no-compress", "store the value as it is")
    .addOption(whereOption(IF_FITS).conflicts(CONDITIONS))
    .addHelpText("after", examples("put greeting hello", `put jobs/7 '{"state": "done"}' --where '{"/worker": "n7"}'`))
    .action((key: string, value: string | undefined, options: PutFlags) => put(key, value, options, io));

  addIdempotencyOption(addClientOptions(program.command("merge <key> [patch]"), io))
    .description("change fields of a JSON value; null removes one. Without a patch, read it from standard input")
    .option("--file <path>", "read the patch from a file")
    .option("--ttl <seconds>", "delete the key after this time; default: it keeps its time to live")
    .addOption(whereOption(IF_FITS))
    .addHelpText(
      "after",
      examples(
        `merge services/web '{"port": 8443, "debug": null}'`,
        `merge jobs/7 '{"state": "running"}' --where '{"/state": "ready"}'`,
      ),
    )
    .action((key: string, patch: string | undefined, options: PutFlags) => merge(key, patch, options, io));

  addWriteOptions(addClientOptions(program.command("add <key> <amount>"), io))
    .description("add to a value that is a whole number, and print the sum; a missing key counts as 0")
    .addHelpText("after", examples("add visits 1", "add stock/apples -5"))
    .action((key: string, amount: string, options: WriteFlags) => add(key, amount, options, io));

  addWriteOptions(addClientOptions(program.command("touch <key> <seconds>"), io))
    .description("set how long a key still lives, without a new revision; 0: forever")
    .action(async (key: string, seconds: string, options: WriteFlags) => {
      const ttlMs = MS_PER_SECOND * wholeNumber("<seconds>", seconds, 0);
      const { revision, reply } = await write(key, op.touch(key, ttlMs), options);
      if (reply?.type !== "touch" || !reply.touched) throw new ConcordError("CONCORD_KEY_NOT_FOUND");
      print(io, options.output, { revision }, () => `OK, revision ${revision}\n`);
    });

  addWriteOptions(addClientOptions(program.command("del <key>"), io))
    .description("delete a key, or all keys under a prefix")
    .option("--prefix", "delete all keys that begin with <key>")
    .addOption(toOption())
    .addOption(
      whereOption("delete only rows that fit this filter; many rows take several revisions").conflicts([
        ...CONDITIONS,
        "idempotencyKey",
      ]),
    )
    .addHelpText("after", examples("del jobs/7", `del jobs/ --prefix --where '{"/state": "done"}'`))
    .action((key: string, options: WriteFlags) => del(key, options, io));

  addIdempotencyOption(addClientOptions(program.command("txn [file]"), io))
    .description("run a transaction from a file or standard input, in the JSON form of POST /api/v1/txn")
    .action((file: string | undefined, options: WriteFlags) => txn(file, options, io));
}

function addWriteOptions(command: Command): Command {
  command
    .option("--if-revision <number>", "write only if this is the mod revision of the key")
    .option("--if-absent", "write only if the key does not exist");
  return addIdempotencyOption(command);
}

function addIdempotencyOption(command: Command): Command {
  return command.option("--idempotency-key <key>", "apply the write once, however often it is sent with this key");
}

async function put(key: string, value: string | undefined, options: PutFlags, io: CommandIo): Promise<void> {
  if (value !== undefined && options.file !== undefined)
    throw new ConcordError("CONCORD_USAGE", "A value and --file exclude each other");
  const lease = options.lease === undefined ? {} : { lease: leaseId("--lease", options.lease) };
  const lifetime = { ...ttlOf(options), ...lease };
  const bytes = value ?? (await readValue(io, options.file));
  const { where, idempotencyKey, compress } = options;
  const { revision } =
    where === undefined
      ? await write(key, op.put(key, bytes, lifetime), options)
      : await withStore(options, (store) => store.put(key, bytes, { ...lifetime, where, idempotencyKey, compress }));
  print(io, options.output, { revision }, () => `OK, revision ${revision}\n`);
}

async function merge(key: string, given: string | undefined, options: PutFlags, io: CommandIo): Promise<void> {
  const { where, idempotencyKey, file } = options;
  if (given !== undefined && file !== undefined)
    throw new ConcordError("CONCORD_USAGE", "A patch and --file exclude each other");
  const settings = { ...ttlOf(options), where, idempotencyKey };
  const patch = given ?? decodeText(await readInput(io, file), "The patch", "CONCORD_USAGE");
  // Only to name the place of a mistake. The member gets the text, in which big numbers have all their digits.
  parseJson(patch, "The patch", "CONCORD_USAGE");
  const { revision } = await withStore(options, (store) => store.merge(key, patch, settings));
  print(io, options.output, { revision }, () => `OK, revision ${revision}\n`);
}

function ttlOf({ ttl }: PutFlags): { readonly ttlMs?: number } {
  return ttl === undefined ? {} : { ttlMs: MS_PER_SECOND * wholeNumber("--ttl", ttl, 1) };
}

async function add(key: string, amount: string, options: WriteFlags, io: CommandIo): Promise<void> {
  const delta = /^[+-]?\d+$/.test(amount) ? BigInt(amount) : undefined;
  if (delta === undefined || BigInt.asIntN(64, delta) !== delta)
    throw new ConcordError(
      "CONCORD_USAGE",
      `<amount> is "${amount}", expected a whole number of 64 bits, like 5 or -1`,
    );
  const { revision, reply } = await write(key, op.add(key, delta), options);
  const sum = reply?.type === "add" ? String(reply.sum) : "";
  print(io, options.output, { revision, sum }, () => `OK, sum ${sum}, revision ${revision}\n`);
}

async function del(key: string, options: WriteFlags, io: CommandIo): Promise<void> {
  const selection = selectionOf(key, "key", options);
  if (!("key" in selection) && (options.ifRevision !== undefined || options.ifAbsent === true)) {
    const flag = options.prefix === true ? "--prefix" : "--to";
    throw new ConcordError("CONCORD_USAGE", `${flag} takes neither --if-revision nor --if-absent`);
  }
  const { revision, deleted, unread = 0 } = await deleteRows(key, selection, options);
  const result = { revision, deleted, ...reportUnread(io, options, unread) };
  print(io, options.output, result, () => `OK, ${deleted} deleted, revision ${revision}\n`);
}

async function deleteRows(key: string, selection: Selection, options: WriteFlags): ReturnType<Client["delete"]> {
  const { where } = options;
  if (where !== undefined) return withStore(options, (store) => store.delete(selection, { where }));
  const { revision, reply } = await write(key, op.delete(selection), options);
  return { revision, deleted: reply?.type === "delete" ? reply.deleted : 0 };
}

/** A pipe whose command failed gives nothing: nobody meant to write that. */
async function readValue(io: CommandIo, file: string | undefined): Promise<Uint8Array> {
  const value = await readInput(io, file);
  if (value.length > 0 || (file !== undefined && file !== "-")) return value;
  throw new ConcordError("CONCORD_USAGE", 'Standard input is empty; give an empty value as ""');
}

async function txn(file: string | undefined, options: WriteFlags, io: CommandIo): Promise<void> {
  const json = (await readJson(io, file)) as TxnRequest;
  rejectKeyDump(json);
  const { idempotencyKey: key } = options;
  const headers = key === undefined ? {} : idempotencyHeader(bytesOf(key));
  // As it is: the member says what is wrong with it.
  const send = (connection: HttpConnection) =>
    restCall<TxnAnswer>(connection, "POST", "/api/v1/txn", { headers, json });
  const answer = await atAnyEndpoint(options, () => Promise.resolve(HttpConnection), send, {
    repeatable: key !== undefined,
  });
  print(io, options.output, answer, () => {
    const branch = answer.succeeded ? "success" : "failure";
    return `OK, carried out "${branch}", revision ${answer.revision}\n${resultLines(answer.results, "")}`;
  });
}

/** People try `txn` with dumps of keys. These fields belong to the dumps of etcdctl, `get` and `export`. */
const DUMP_FIELDS = ["kvs", "header", "items", "concordExport"];

function rejectKeyDump(json: TxnRequest | null): void {
  const operations = Array.isArray(json?.success) ? json.success.length : 0;
  const reason =
    Array.isArray(json) || DUMP_FIELDS.some((name) => Object.hasOwn(json ?? {}, name))
      ? "The input is a list of keys, not a transaction"
      : operations > TXN_OPERATIONS_MAX
        ? `The transaction has ${operations} operations, and the limit is ${TXN_OPERATIONS_MAX}`
        : undefined;
  if (reason !== undefined)
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", `${reason}. To load keys from a file, use concord import`);
}

/** One line for what each operation did, with the rows that it gave. */
function resultLines(results: readonly TxnResult[], indent: string): string {
  return results
    .map(({ put: written, get, delete: removed, touch, add: added, txn: nested }) => {
      if (written !== undefined) return `${indent}put\n`;
      if (added !== undefined) return `${indent}add: sum ${added.sum}\n`;
      if (touch !== undefined) return `${indent}touch: ${touch.touched ? "done" : "no such key"}\n`;
      if (removed !== undefined) return `${indent}delete: ${removed.deleted} deleted\n`;
      if (nested !== undefined)
        return `${indent}txn: "${nested.succeeded ? "success" : "failure"}"\n${resultLines(nested.results, `${indent}  `)}`;
      const rows = get?.items.map((row) => `${indent}  ${shown(row, "key")}\n${indent}  ${shown(row, "value")}\n`);
      const cut =
        get?.more === true && rows?.length !== 0 ? `, showing the first ${rows?.length}; set "limit" for more` : "";
      return `${indent}get: ${get?.count ?? 0} found${cut}\n${rows?.join("") ?? ""}`;
    })
    .join("");
}

/** One operation, when the condition of the flags holds. */
function write(
  key: string,
  operation: Operation,
  options: WriteFlags & Pick<PutFlags, "compress">,
): Promise<{ readonly revision: number; readonly reply: OperationReply | undefined }> {
  const conditions = conditionsOf(key, options);
  const idempotencyKey = options.idempotencyKey === undefined ? undefined : bytesOf(options.idempotencyKey);
  const { compress } = options;
  return withStore(options, async (store) => {
    const answer = await store.txn({ if: conditions, then: [operation] }, { idempotencyKey, compress });
    if (!answer.succeeded) throw new ConcordError("CONCORD_CONDITION_FAILED");
    return { revision: answer.revision, reply: answer.replies[0] };
  });
}

function conditionsOf(key: string, { ifAbsent, ifRevision }: WriteFlags): readonly Compare[] {
  const revision = optionalNumber("--if-revision", ifRevision, 1);
  if (ifAbsent !== true) return revision === undefined ? [] : [when.modRevision(key, revision)];
  if (revision === undefined) return [when.missing(key)];
  throw new ConcordError("CONCORD_USAGE", "--if-revision and --if-absent exclude each other");
}

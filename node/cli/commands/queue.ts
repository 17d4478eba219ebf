import { Argument, type Command } from "commander";
import { ConcordError } from "../../../common/errors.ts";
import { shellWord } from "../../../common/text/shell.ts";
import { findQueues, JOB_STATES, type JobState, type ListedJob } from "../../client/store/queue-inspection.ts";
import type { Queue } from "../../client/store/queue.ts";
import { oneLine, quotedText } from "../../contract/text.ts";
import { addConfirmOptions, confirm, type ConfirmFlags } from "../confirm.ts";
import { addClientOptions, type ClientOptions, type CommandIo, parseInteger, withStore } from "../context.ts";
import { examples, print, table } from "../output.ts";

interface JobsFlags extends ClientOptions {
  readonly limit: string;
  readonly after?: string;
}

const CELL_WIDTH_MAX = 60;
const PREVIEW_BYTES = 100;

export function registerQueue(program: Command, io: CommandIo): void {
  const queue = program.command("queue").description("inspect work queues, and retry or delete their jobs");

  addClientOptions(queue.command("list [prefix]"), io)
    .description("list the queues that have jobs, with their counts")
    .action(async (prefix: string | undefined, options: ClientOptions) => {
      const found = await withStore(options, (store) => findQueues(store, prefix));
      const rows = found.queues.map((each) => [
        oneLine(each.prefix),
        ...JOB_STATES.map((state) => `${each[state] ?? "?"}`),
      ]);
      const head = ["QUEUE", ...JOB_STATES.map((state) => state.toUpperCase())];
      print(io, options.output, found, () => table([head, ...rows], CELL_WIDTH_MAX));
      if (!found.isComplete) io.stderr("Not all folders were searched. If a queue is missing, pass its prefix\n");
    });

  addClientOptions(queue.command("jobs <queue>"), io)
    .description("list the jobs of a queue that are in one state, sorted by ID")
    .addArgument(new Argument("<state>").choices(JOB_STATES))
    .option("--limit <count>", "maximum number of jobs, at most 1000", "100")
    .option("--after <id>", "list the jobs after this ID")
    .addHelpText("after", examples("queue jobs emails/ failed", "queue jobs emails/ waiting --output json"))
    .action(async (prefix: string, state: JobState, options: JobsFlags) => {
      const wanted = parseInteger("--limit", options.limit, 1);
      const valueBytesMax = options.output === "json" ? undefined : PREVIEW_BYTES;
      const page = await withStore(options, async (store) => {
        const jobs: ListedJob[] = [];
        let cursor = options.after;
        do {
          const limit = wanted - jobs.length;
          const next = await store.queue(prefix).jobs(state, { limit, cursor, valueBytesMax });
          jobs.push(...next.jobs);
          cursor = next.cursor;
        } while (cursor !== undefined && jobs.length < wanted);
        return { jobs, cursor };
      });
      print(io, options.output, page, () => jobTable(state, page.jobs));
      if (page.cursor !== undefined && options.output === "text")
        io.stderr(`More jobs may follow. Continue with --after ${shellWord(page.cursor)}\n`);
    });

  addClientOptions(queue.command("retry <queue> [id]"), io)
    .description("queue a failed job again, with a full set of attempts")
    .option("--all", "retry all failed jobs")
    .addHelpText("after", examples("queue retry emails/ welcome-7", "queue retry emails/ --all"))
    .action(async (prefix: string, id: string | undefined, options: ClientOptions & { all?: true }) => {
      requireOne(id, options.all, "--all");
      const retried = await withQueue(options, prefix, async (each) =>
        id === undefined ? each.retryFailed() : one(await each.retry(id), each, "failed job", id),
      );
      print(io, options.output, { retried }, () => `OK, ${retried} queued again\n`);
    });

  addClientOptions(queue.command("promote <queue> <id>"), io)
    .description("end the delay of a job, so that it can run now")
    .action(async (prefix: string, id: string, options: ClientOptions) => {
      const promoted = await withQueue(options, prefix, async (each) =>
        one(await each.promote(id), each, "delayed job", id),
      );
      print(io, options.output, { promoted }, () => "OK, 1 promoted\n");
    });

  addConfirmOptions(addClientOptions(queue.command("delete <queue> [id]"), io))
    .description("delete a job in any state; a worker that is running it can no longer complete it")
    .option("--failed", "delete all failed jobs")
    .action(
      async (prefix: string, id: string | undefined, options: ClientOptions & ConfirmFlags & { failed?: true }) => {
        requireOne(id, options.failed, "--failed");
        const isConfirmed = await confirm(io, options, async () => {
          const count = id === undefined ? (await withQueue(options, prefix, (each) => each.counts())).failed : 1;
          const jobs = id === undefined ? `all failed jobs (${count})` : `the job ${quotedText(id)}`;
          const undo = "To keep a copy, list the jobs first: concord queue jobs --output json";
          return { action: `delete ${jobs} of ${quotedText(prefix)}`, undo, json: { count }, isEmpty: count === 0 };
        });
        if (!isConfirmed) return;
        const deleted = await withQueue(options, prefix, async (each) =>
          id === undefined ? each.deleteFailed() : one(await each.delete(id), each, "job", id),
        );
        print(io, options.output, { deleted }, () => `OK, ${deleted} deleted\n`);
      },
    );
}

function withQueue<T>(options: ClientOptions, prefix: string, use: (queue: Queue<unknown>) => Promise<T>): Promise<T> {
  return withStore(options, (store) => use(store.queue(prefix)));
}

function requireOne(id: string | undefined, isAll: true | undefined, flag: string): void {
  if ((id === undefined) === (isAll === undefined))
    throw new ConcordError("CONCORD_USAGE", `Pass either the ID of a job or ${flag}`);
}

/** Returns the number of jobs that a command for one job has changed. */
function one(isDone: boolean, { prefix }: Queue<unknown>, kind: string, id: string): 1 {
  if (isDone) return 1;
  const message = `The queue ${quotedText(prefix)} has no ${kind} ${quotedText(id)}. See concord queue jobs`;
  throw new ConcordError("CONCORD_KEY_NOT_FOUND", message);
}

function jobTable(state: JobState, jobs: readonly ListedJob[]): string {
  const extra = state === "failed" ? ["ERROR"] : state === "delayed" ? ["DUE IN"] : [];
  const rows = jobs.map(({ id, attempts, text, valueBytes, error, delayMs }) => [
    oneLine(id),
    String(attempts),
    ...(error === undefined ? [] : [oneLine(error)]),
    ...(delayMs === undefined ? [] : [`${Math.ceil(delayMs / 1000)}s`]),
    oneLine(text) + (valueBytes > PREVIEW_BYTES ? "..." : ""),
  ]);
  return table([["ID", "ATTEMPTS", ...extra, "VALUE"], ...rows], CELL_WIDTH_MAX);
}

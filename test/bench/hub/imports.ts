import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { createWriteStream, readFileSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { responseOf } from "../child.ts";
import { cpuSecondsOf } from "../system.ts";
import type { Figures } from "./subjects.ts";
import { MB } from "./timing.ts";

// Imports a generated export through `concord hub`, from a process of its own.

export type ExportFormat = "ChatGPT" | "WhatsApp";

const WORDS = "the order left our shop on Monday and will reach you in Tromsø before the weekend 📦".split(" ");
const words = (count: number, seed: number): string =>
  Array.from({ length: count }, (_, at) => WORDS[(seed + at * at) % WORDS.length]).join(" ");

/** Real exports have more metadata than text. */
const SEARCH_RESULTS = Array.from({ length: 12 }, (_, rank) => ({ rank, snippet: words(50, rank) }));

function conversation(number: number): string {
  const nodes = Array.from({ length: 20 }, (_, at) => {
    const message = {
      author: { role: at % 2 === 0 ? "user" : "assistant" },
      create_time: 1_700_000_000 + 20 * number + at,
      content: { content_type: "text", parts: [words(at % 2 === 0 ? 30 : 350, number + at)] },
      metadata: { model_slug: "gpt-4o", search_result_groups: at % 2 === 0 ? [] : SEARCH_RESULTS },
    };
    return [`n${at}`, { parent: at === 0 ? null : `n${at - 1}`, message }] as const;
  });
  const mapping = Object.fromEntries(nodes);
  return `${number === 0 ? "[" : ","}${JSON.stringify({ id: `c${number}`, title: "Order", current_node: "n19", mapping })}`;
}

function chatLine(number: number): string {
  const [, year, month, day, time] =
    /(\d+)-(\d+)-(\d+)T(.{5})/.exec(new Date(1.5e12 + 3e5 * number).toISOString()) ?? [];
  const text = number % 20 === 0 ? "<Media omitted>" : words(2 + (number % 17), number);
  return `${day}/${month}/${year}, ${time} - ${number % 3 === 0 ? "Ann" : "Bob"}: ${text}\n`;
}

function* generate(format: ExportFormat, bytes: number): Generator<string> {
  for (let [number, written] = [0, 0]; written < bytes; number++) {
    const text = format === "ChatGPT" ? conversation(number) : chatLine(number);
    written += Buffer.byteLength(text);
    yield text;
  }
  if (format === "ChatGPT") yield "]";
}

const peakMbOf = (pid: number): number =>
  (1024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1])) / MB;

export async function importExport(directory: string, format: ExportFormat, megabytes: number): Promise<Figures> {
  const path = join(directory, "export");
  await pipeline(generate(format, megabytes * MB), createWriteStream(path));
  await using hub = await HubProcess.open(join(directory, "hub"));
  const before = cpuSecondsOf(hub.pid);
  const token = hub.authorization.replace("Bearer ", "");
  const figures = await responseOf<Figures>(fork(import.meta.filename, [hub.url, token, path]));
  return {
    ...figures,
    "CPU time of the hub (s)": cpuSecondsOf(hub.pid) - before,
    "peak memory of the hub (MB)": peakMbOf(hub.pid),
  };
}

async function measure(url = "", token = "", path = ""): Promise<Figures> {
  const { History } = await import("../../../hub/history/index.ts");
  await using history = await History.connect({ url, token });
  const started = performance.now();
  let [reports, reportedAt, longestMs] = [0, started, 0];
  const onProgress = (): void => {
    reports += 1;
    longestMs = Math.max(longestMs, performance.now() - reportedAt);
    reportedAt = performance.now();
  };
  const { added, skipped } = await history.import("ann", path, { timeZone: "Europe/Oslo", onProgress });
  onProgress();
  assert.equal(skipped, 0);
  return {
    messages: added,
    "time (s)": (performance.now() - started) / 1000,
    "progress reports": reports,
    "longest time without one (s)": longestMs / 1000,
    "CPU time of the import (s)": cpuSecondsOf(process.pid),
    "peak memory of the import (MB)": peakMbOf(process.pid),
  };
}

if (process.argv[1] === import.meta.filename) {
  process.send?.(await measure(...process.argv.slice(2)), () => process.disconnect());
}

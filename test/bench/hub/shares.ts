import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { Child, EXECUTABLE } from "../../support/child.ts";
import { runCommand } from "../../support/command.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { statusLabel } from "../command-line.ts";
import { BATCHES, CASES, Client, type Target, type TokenKind, TOKENS } from "./greedy.ts";

/**
 * Sends the most expensive requests of each kind of token to a hub, while another user writes and reads. With
 * `--cgroup DIRECTORY`, the hub runs in a new memory cgroup of 512 MiB below that one. Each kind of token gets a new
 * hub. The exit status is 1 if the other user gets an error, or if a figure exceeds its limit.
 */
/** Each limit is about twice the worst case of version 0.5.0. */
const WAIT_MS = { target: 250, limit: 1000 };
/** A request spans about eight iterations of the event loop, and can meet a long one in each. */
const STEP_MS = { target: 30, limit: 500 };
/** The cgroup enforces this. Resident memory can be higher, because it includes pages that other groups pay for. */
const MEMORY_BYTES = 512 * 2 ** 20;

interface Hub extends Target, AsyncDisposable {
  readonly child: Child;
  /** The token of the user who is measured. */
  readonly other: string;
}

if (isMainThread) await main();
else {
  // The load has a thread of its own, so that it does not delay the caller who is measured.
  const { index, target } = workerData as { index: number; target: Target };
  const client = new Client(target);
  const round = CASES[index]![3](client);
  parentPort!.on("message", () => parentPort!.postMessage([...client.outcomes])).postMessage("ready");
  for (;;) await round();
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      cgroup: { type: "string" },
      /** Runs only the cases whose token, API and name match this regular expression. */
      only: { type: "string", default: "" },
      /** How long each load lasts. */
      seconds: { type: "string", default: "3" },
    },
  });
  console.log(
    `${"Token".padEnd(13)}${"API".padEnd(10)}${"Load".padEnd(30)}    Wait  Connect     Step   Memory  Outcomes`,
  );
  for (const kind of TOKENS) {
    let hub: Hub | undefined;
    for (const [index, [token, api, name]] of CASES.entries()) {
      if (token !== kind || !new RegExp(values.only).test(`${token} ${api} ${name}`)) continue;
      if (hub !== undefined && !hub.child.isRunning) {
        await hub[Symbol.asyncDispose]();
        hub = undefined;
      }
      hub ??= await startHub(kind, values.cgroup);
      const figures = await measure(hub, index, 1000 * Number(values.seconds));
      console.log(`${token.padEnd(13)}${api.padEnd(10)}${name.padEnd(30)}${figures}`);
    }
    await hub?.[Symbol.asyncDispose]();
  }
}

async function call(port: number, token: string, line: string, body?: unknown): Promise<string> {
  const [method = "", path = ""] = line.split(" ");
  const response = await fetch(`http://127.0.0.1:${port}/v1${path}`, {
    method,
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: body instanceof Uint8Array ? new Uint8Array(body) : body === undefined ? null : JSON.stringify(body),
  });
  if (response.ok) return response.text();
  throw new Error(`${line} failed: ${await response.text()}`);
}

async function startHub(kind: TokenKind, cgroup: string | undefined): Promise<Hub> {
  await using parts = new AsyncDisposableStack();
  const dataDir = parts.adopt(temporaryFolder(), (path) => rmSync(path, { recursive: true }));
  const group = cgroup && join(cgroup, `concord-hub-${process.pid}`);
  if (group) {
    mkdirSync(group);
    // The SQL processes leave the group a moment after the hub.
    parts.defer(() => sleep(500).then(() => rmdirSync(group)));
    const limit = ["memory.max", "memory.limit_in_bytes"].find((file) => existsSync(join(group, file)));
    writeFileSync(join(group, limit ?? "memory.max"), String(MEMORY_BYTES));
  }
  const flags = ["--listen=127.0.0.1:0", "--listen-grpc=127.0.0.1:0", "--person-rate=0", `--data-dir=${dataDir}`];
  const program = [
    process.execPath,
    "--import",
    join(import.meta.dirname, "../../../tools/test/longest-step.ts"),
    EXECUTABLE,
  ];
  // Node.js sizes its heap by the limit that it finds at startup, so the process joins its group before that.
  const enter = ["-c", 'echo $$ > "$0" && exec "$@"', group ? join(group, "cgroup.procs") : "/dev/null"];
  const env = { MALLOC_ARENA_MAX: "2", ...process.env };
  const child = parts.use(
    new Child("sh", [...enter, ...program, "hub", ...flags], { env, stdio: ["ignore", "pipe", "ignore", "ipc"] }),
  );
  const { input: output } = await child.printed(/Try it/);
  const [port = 0, grpcPort = 0] = [/ready at .*:(\d+)/, /gRPC is at .*:(\d+)/].map((line) =>
    Number(line.exec(output)?.[1]),
  );
  const rootFile = join(dataDir, "store/root-token");
  const root = readFileSync(rootFile, "utf8").trim();
  const concord = async (line: string): Promise<string> =>
    (
      await runCommand([...line.split(" "), "--token-file", rootFile], { endpoints: `unix://${dataDir}/concord.sock` })
    ).out.trim();
  const user = async (name: string): Promise<string> => {
    await concord(`user add ${name} --no-password --roles app`);
    return concord(`token create ${name}`);
  };
  await concord("role add app");
  for (const keys of ["person", "account"]) await concord(`role grant-permission app read,write hub/${keys}/ --prefix`);
  const asRoot = async (line: string, body?: unknown) =>
    JSON.parse((await call(port, root, line, body)) || "{}") as Record<string, string>;
  const personToken = async (...verbs: string[]) => (await asRoot("POST /people/ann/tokens", { verbs }))["token"]!;
  const secret = `whsec_${randomBytes(32).toString("base64")}`;
  await asRoot("PUT /accounts/signed", { type: "webhook", url: `http://127.0.0.1:${port}/unused`, secret });
  await asRoot("POST /people/ann/messages", { ...BATCHES.objects().messages[0], id: "large" });
  if (kind === "person read")
    for (const batch of ["text", "text", "objects", "fields", "text"] as const)
      await call(port, root, "POST /people/ann/messages", BATCHES[batch]());
  if (kind === "admin")
    for (const from of [0, 500])
      await asRoot("POST /messages", {
        messages: Array.from({ length: 500 }, (_, at) => ({ account: "sandbox", to: `t${from + at}`, text: "a" })),
      });
  const { id: file = "" } = await asRoot("POST /people/ann/files?name=a", randomBytes(20_000_000));
  await asRoot("POST /flush");
  const [writer, other] = [await personToken("read", "write"), await user("other")];
  const tokens = { none: "", "person read": await personToken("read"), "person write": writer, admin: root };
  const token = kind === "application" ? await user("shop") : tokens[kind];
  for (let round = 0; round < 32; round++) await visit(port, other, round);
  const running = parts.move();
  return { child, port, grpcPort, token, writer, other, file, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/** Writes or reads for one of 32 people, who are spread over the partitions. */
function visit(port: number, token: string, round: number): Promise<unknown> {
  const path = `/people/other${(round >> 1) % 32}/messages`;
  return round % 2 === 0 ? call(port, token, `POST ${path}`, { text: "Hello" }) : call(port, token, `GET ${path}`);
}

/** Asks a probe on a new connection, which waits behind those that the hub has not accepted yet. */
function probe(port: number): Promise<unknown> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path: "/health", agent: false }, (response) =>
      response.on("close", resolve).resume(),
    ).on("error", reject);
  });
}

async function measure(
  { child, port, grpcPort, token, writer, other, file }: Hub,
  index: number,
  loadMs: number,
): Promise<string> {
  const longestStep = async (): Promise<number> => {
    if (!child.isRunning) return NaN;
    child.process.send("report", () => undefined);
    return child.message<number>().catch(() => NaN);
  };
  await longestStep();
  const target: Target = { port, grpcPort, token, writer, file };
  const worker = new Worker(new URL(import.meta.url), { workerData: { index, target } });
  await once(worker, "message");
  let [waitMs, connectMs, peak, failure] = [0, 0, 0, ""];
  using _sampler = setInterval(() => (peak = Math.max(peak, residentBytes(child.pid))), 50);
  const longestOf = async (endMs: number, gapMs: number, send: (round: number) => Promise<unknown>) => {
    let longestMs = 0;
    for (let round = 0; performance.now() < endMs; round++) {
      await sleep(gapMs);
      const fromMs = performance.now();
      await send(round).catch((error: unknown) => (failure = (error as Error).message.slice(0, 200)));
      longestMs = Math.max(longestMs, performance.now() - fromMs);
    }
    return longestMs;
  };
  const visitUntil = async (endMs: number): Promise<void> => {
    const [visitMs, probeMs] = await Promise.all([
      longestOf(endMs, 5, (round) => visit(port, other, round)),
      longestOf(endMs, 50, () => probe(port)),
    ]);
    [waitMs, connectMs] = [Math.max(waitMs, visitMs), Math.max(connectMs, probeMs)];
  };
  await visitUntil(performance.now() + loadMs);
  worker.postMessage("report");
  const [outcomes] = (await once(worker, "message")) as [[string, number][]];
  await worker.terminate();
  // Closing the connections is part of the load.
  await visitUntil(performance.now() + 500);
  const stepMs = await longestStep();
  const label = statusLabel(
    failure === "" && waitMs <= WAIT_MS.limit && stepMs <= STEP_MS.limit,
    waitMs <= WAIT_MS.target && stepMs <= STEP_MS.target && peak <= MEMORY_BYTES,
  );
  const counts = outcomes.map(([outcome, count]) => `${count} × ${outcome}`).join(", ");
  const figure = (value: number): string => value.toFixed(0).padStart(5);
  return `${figure(waitMs)} ms ${figure(connectMs)} ms ${figure(stepMs)} ms${figure(peak / 2 ** 20)} MiB  ${label.padEnd(7)}${counts} ${failure}`;
}

/** Adds the private memory of the SQL processes to that of the hub, with which they share the program's code. */
function residentBytes(pid: number): number {
  const read = (path: string): string => {
    try {
      return readFileSync(`/proc/${path}`, "latin1");
    } catch {
      return "";
    }
  };
  const bytes = (each: number | string, field: RegExp): number =>
    1024 * Number(field.exec(read(`${each}/status`))?.[1] ?? 0);
  const children = readdirSync("/proc").filter(
    (each) => Number(each) > pid && read(`${each}/stat`).split(" ")[3] === `${pid}`,
  );
  return children.reduce((sum, each) => sum + bytes(each, /RssAnon:\s+(\d+)/), bytes(pid, /VmRSS:\s+(\d+)/));
}

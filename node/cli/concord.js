#!/usr/bin/env node
// The one executable. Concord needs Node.js 24: started on an older one, it hands over to the Node.js 24 that `npm install`
// has put beside it. It imports nothing itself, because every module that a command does not need delays its start.
const NODE_MAJOR = 24;
/** Commands about Kubernetes: a program of its own. */
const OF_OPERATOR = ["operator", "report"];
const builtin = (name) => process.getBuiltinModule(name);

/** Sent to the process that takes over. */
const TAKE_OVER = "concord: end with the launcher";

if (Number(process.versions.node.split(".")[0]) < NODE_MAJOR) await handOver();
else await run();

async function run() {
  if (process.channel) endWithLauncher();
  builtin("node:module").enableCompileCache();
  const { existsSync } = builtin("node:fs");
  const program = isAboutKubernetes(process.argv.slice(2)) ? "operator" : "node";
  // A checkout that was installed without running scripts has no build.
  const entry = [`../../dist/program/${program}.js`, `../../${program}/main.ts`]
    .map((path) => new URL(path, import.meta.url))
    .find((url) => existsSync(url));
  if (entry === undefined) {
    process.stderr.write("Concord is not built: run npm install\n");
    process.exitCode = 69;
    return;
  }
  const { main } = await import(entry.href);
  process.exitCode = await main(process.argv.slice(2), process.env);
}

/** `console` is when it names a cluster: a word that is neither a flag nor the value of one. */
function isAboutKubernetes([command, ...words]) {
  const takesValue = (word = "") => /^(-[a-z]|--(?!no-)[a-z-]+)$/.test(word);
  if (command === "console") return words.some((word, at) => !word.startsWith("-") && !takesValue(words[at - 1]));
  return OF_OPERATOR.includes(command);
}

/** Who kills the process that they see means this one, too: the member would keep its ports and its data directory. */
function endWithLauncher() {
  process.once("message", (message) => {
    if (message === TAKE_OVER) process.once("disconnect", () => process.kill(process.pid, "SIGTERM"));
  });
  process.channel.unref();
}

async function handOver() {
  const [{ spawn }, { existsSync }, { fileURLToPath }] = await Promise.all([
    import("node:child_process"),
    import("node:fs"),
    import("node:url"),
  ]);
  const file = (path) => fileURLToPath(new URL(path, import.meta.url));
  const node = ["../../node_modules/node/bin/node", "../../../node/bin/node"]
    .map(file)
    .find((path) => existsSync(path));
  if (node === undefined) {
    process.stderr.write(`Concord needs Node.js ${NODE_MAJOR} or newer, this is ${process.version}\n`);
    process.exitCode = 69;
    return;
  }
  const child = spawn(node, ["--max-semi-space-size=16", file("./concord.js"), ...process.argv.slice(2)], {
    stdio: ["inherit", "inherit", "inherit", "ipc"],
    env: { UV_THREADPOOL_SIZE: "16", MALLOC_ARENA_MAX: "2", ...process.env },
  });
  child.send(TAKE_OVER, () => undefined);
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"];
  // A terminal sends SIGINT to both processes; what is passed on twice does no harm.
  for (const signal of signals) process.on(signal, () => child.kill(signal));
  const [code, signal] = await new Promise((resolve) => child.on("exit", (...ended) => resolve(ended)));
  process.exitCode = code ?? 128 + (signal === "SIGKILL" ? 9 : 15);
}

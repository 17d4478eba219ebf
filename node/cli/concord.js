#!/usr/bin/env node
// The launcher of all commands. It has no static imports, because every unneeded module slows startup.
const NODE_MAJOR = 26;
/** The Kubernetes commands are in the operator's program. */
const OPERATOR_COMMANDS = ["operator", "report"];
/** The hub's program also contains the commands of the store, so it writes the completion scripts. */
const HUB_COMMANDS = ["hub", "completion"];
const builtin = (name) => process.getBuiltinModule(name);

/** `concord dev` sets this variable for its members. `local-cluster.ts` has a copy of the name. */
const PARENT_VARIABLE = "_CONCORD_ENDS_WITH_PARENT";
/** The archive's script moves `NODE_COMPILE_CACHE` to this variable, so that Node.js cannot use it unchecked. */
const CACHE_VARIABLE = "_CONCORD_COMPILE_CACHE";
const WRITABLE_BY_OTHERS = 0o022;
const SEARCHABLE_BY_OTHERS = 0o011;
/** In a sticky folder such as /tmp, only the owner of an entry can replace it. */
const STICKY = 0o1000;
const PARENT_CHECK_MS = 250;
/** A young generation of V8's default size, 64 MiB, is no faster and takes about 100 MB more memory. */
const YOUNG_GENERATION_BYTES = 16 << 20;
const YOUNG_GENERATION_CHECK_MS = 100;
/** The time to try each address of a host name except the last. Three attempts fit in the shortest connect timeout. */
const ADDRESS_MS = 1000;

if (process.env.npm_lifecycle_event === "npx" && /^\W?concord\W?$/.test(process.env.npm_lifecycle_script)) endWithNpx();
if (Number(process.versions.node.split(".")[0]) < NODE_MAJOR)
  refuse(
    `Concord needs Node.js ${NODE_MAJOR} or newer, but this is ${process.version}: upgrade it, or use the archive`,
  );
else await run();

function refuse(message) {
  process.stderr.write(`${message}\n`);
  process.exitCode = 69;
}

async function run() {
  if (process.send && process.env[PARENT_VARIABLE]) endWithParent();
  // libuv reads this when it first needs a thread. With the default of 4, DNS lookups could delay a disk sync.
  process.env.UV_THREADPOOL_SIZE ??= "16";
  const program = programFor(process.argv.slice(2));
  limitYoungGeneration();
  // Node.js abandons an address after 250 ms, which is less than the round trip of a slow link.
  if (!hasNodeFlag("network-family-autoselection-attempt-timeout"))
    builtin("node:net").setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_MS);
  const cacheFolder = enableCache();
  const { existsSync } = builtin("node:fs");
  // A checkout that was installed without running scripts has no build.
  const entry = [`../../dist/program/${program}.js`, `../../${program}/main.ts`]
    .map((path) => new URL(path, import.meta.url))
    .find((url) => existsSync(url));
  if (entry === undefined) return refuse("Concord is not built: run npm install");
  const exports = await import(entry.href);
  const { main } = exports.load?.(cacheFolder) ?? exports;
  process.exitCode = await main(process.argv.slice(2), process.env);
}

/** Enables Node.js's compile cache and returns its folder, unless another user could write code there (adr/0070). */
function enableCache() {
  const { env } = process;
  if (env.NODE_DISABLE_COMPILE_CACHE !== undefined) return undefined;
  const user = process.geteuid?.();
  const cache = openCache(env.NODE_COMPILE_CACHE || env[CACHE_VARIABLE] || defaultCache(user), user);
  if (cache === undefined) {
    // Worker threads and child processes would use the folder unchecked.
    delete env.NODE_COMPILE_CACHE;
    return undefined;
  }
  if (env.NODE_COMPILE_CACHE) env.NODE_COMPILE_CACHE = cache.path;
  // Node.js creates a subfolder, which some masks would leave writable by the group.
  const mask = process.umask(0o077);
  builtin("node:module").enableCompileCache(cache.pinnedPath);
  process.umask(mask);
  return cache.pinnedPath;
}

function defaultCache(user) {
  return builtin("node:path").join(builtin("node:os").tmpdir(), `concord-compiled-${user ?? "user"}`);
}

/** Creates the folder if necessary. Returns undefined if it cannot be opened or trusted. */
function openCache(folder, user) {
  const { existsSync, mkdirSync, openSync, realpathSync } = builtin("node:fs");
  const { basename, dirname, join, resolve } = builtin("node:path");
  try {
    const absolute = resolve(folder);
    if (!existsSync(absolute)) mkdirSync(absolute, { recursive: true, mode: 0o700 });
    // Windows has neither user ids nor modes, and gives each user a temporary folder.
    if (user === undefined) return { path: absolute, pinnedPath: absolute };
    const path = join(realpathSync.native(dirname(absolute)), basename(absolute));
    const canPin = existsSync("/proc/self/fd");
    if (!isTrusted(path, user, canPin)) return undefined;
    // A cleaner may delete the folder from /tmp while a server runs, and then anyone can create another of that name.
    return { path, pinnedPath: canPin ? `/proc/self/fd/${openSync(path, "r")}` : path };
  } catch {
    return undefined;
  }
}

/** Whether only this user and root can change the folder, its entries and its parents. */
function isTrusted(folder, user, allowsStickyParents) {
  const { lstatSync, readdirSync } = builtin("node:fs");
  const parents = [...folder.matchAll(/\//g)].map(({ index }) => folder.slice(0, index + 1));
  let isReachable = true;
  const isSafe = (stats, allowsSticky = false) => {
    if (stats.isSymbolicLink() || (stats.uid !== user && stats.uid !== 0)) return false;
    return !isReachable || (stats.mode & WRITABLE_BY_OTHERS) === 0 || (allowsSticky && (stats.mode & STICKY) !== 0);
  };
  for (const path of [...parents, folder]) {
    const stats = lstatSync(path);
    if (!isSafe(stats, allowsStickyParents && path !== folder)) return false;
    // The modes below a private folder do not matter.
    isReachable &&= (stats.mode & SEARCHABLE_BY_OTHERS) !== 0;
  }
  return readdirSync(folder).every((name) => isSafe(lstatSync(`${folder}/${name}`)));
}

function hasNodeFlag(name) {
  return [...process.execArgv, process.env.NODE_OPTIONS].join(" ").replaceAll("_", "-").includes(`--${name}`);
}

/** V8 reads `--max-semi-space-size` only at startup, but it reads the growth factor whenever the generation grows. */
function limitYoungGeneration() {
  if (hasNodeFlag("max-semi-space-size")) return;
  let growthFactor = 2;
  setInterval(() => {
    const v8 = builtin("node:v8");
    const young = v8.getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
    // The generation shrinks when the process is idle, and may then grow again.
    const factor = young.space_used_size + young.space_available_size > YOUNG_GENERATION_BYTES * 0.7 ? 1 : 2;
    if (factor !== growthFactor) v8.setFlagsFromString(`--semi-space-growth-factor=${factor}`);
    growthFactor = factor;
  }, YOUNG_GENERATION_CHECK_MS).unref();
}

function programFor(words) {
  if (HUB_COMMANDS.includes(words[0])) return "hub";
  return isAboutKubernetes(words) ? "operator" : "node";
}

/** `console` is a Kubernetes command if it names a cluster, which is any word that is not a flag or a flag's value. */
function isAboutKubernetes([command, ...words]) {
  const takesValue = (word = "") => /^(-[a-z]|--(?!no-)[a-z-]+)$/.test(word);
  if (command === "console") return words.some((word, at) => !word.startsWith("-") && !takesValue(words[at - 1]));
  return OPERATOR_COMMANDS.includes(command);
}

/** Exits when the parent is killed. Otherwise this process would keep its ports and its data directory. */
function endWithParent() {
  const stop = () => process.kill(process.pid, "SIGTERM");
  if (process.connected) process.once("disconnect", stop).channel.unref();
  else stop();
}

/** `npx` forwards SIGTERM to a shell that it puts in between, and some shells then exit without forwarding it. */
function endWithNpx() {
  // This does not apply to the programs that this process starts.
  delete process.env.npm_lifecycle_script;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, PARENT_CHECK_MS).unref();
  // SIGHUP for the whole process group ends the shell too, but a server should keep running.
  process.once("SIGHUP", () => {
    clearInterval(timer);
    if (process.listenerCount("SIGHUP") === 0) process.kill(process.pid, "SIGHUP");
  });
}

import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePort } from "../support/free-port.ts";

/**
 * `npm run contract` checks a single member against its own OpenAPI document. Schemathesis sends valid and invalid
 * requests to every operation, and validates every response.
 */
const HERE = fileURLToPath(new URL(".", import.meta.url));
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const VENV = join(ROOT, "node_modules/.cache/contract");
const SECONDS = "100";
const START_TIMEOUT_MS = 60_000;

process.exitCode = await main();

async function main(): Promise<number> {
  install();
  const directory = mkdtempSync(join(tmpdir(), "concord-contract-"));
  const url = `http://127.0.0.1:${await freePort()}`;
  const member = startMember(url, directory, `http://127.0.0.1:${await freePort()}`);
  try {
    await ready(url, member);
    const program = join(VENV, "bin/schemathesis");
    const options = ["--config-file", join(HERE, "schemathesis.toml"), "run", `${url}/api/openapi.json`];
    const checks = ["--checks", "all", "--max-time", SECONDS, "--no-color"];
    const env = { ...process.env, PYTHONPATH: HERE, SCHEMATHESIS_HOOKS: "hooks", PYTHONDONTWRITEBYTECODE: "1" };
    const { status } = spawnSync(program, [...options, ...checks], { stdio: "inherit", cwd: directory, env });
    // The member must still be running and ready after all those requests.
    await ready(url, member);
    return status ?? 1;
  } finally {
    const ended = once(member, "exit");
    member.kill("SIGTERM");
    await ended;
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Installs the versions in requirements.txt into a virtual environment. */
function install(): void {
  const expected = readFileSync(join(HERE, "requirements.txt"), "utf8");
  const mark = join(VENV, "requirements.txt");
  if (existsSync(mark) && readFileSync(mark, "utf8") === expected) return;
  run("python3", ["-m", "venv", "--clear", VENV]);
  run(join(VENV, "bin/pip"), [
    "install",
    "--quiet",
    "--disable-pip-version-check",
    "-r",
    join(HERE, "requirements.txt"),
  ]);
  writeFileSync(mark, expected);
}

function run(command: string, parameters: readonly string[]): void {
  const { status, error } = spawnSync(command, parameters, { stdio: "inherit" });
  if (status !== 0) throw new Error(`${command} exited with ${status ?? error?.message ?? "a signal"}`);
}

function startMember(clientUrl: string, directory: string, peerUrl: string): ChildProcess {
  const flags = {
    name: "contract",
    "data-dir": join(directory, "data"),
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `contract=${peerUrl}`,
    "log-level": "warn",
  };
  const parameters = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  return spawn(process.execPath, [join(ROOT, "node/cli/concord.js"), "node", ...parameters], { stdio: "inherit" });
}

async function ready(url: string, member: ChildProcess): Promise<void> {
  const startedAt = Date.now();
  while (Date.now() - startedAt < START_TIMEOUT_MS) {
    if (member.exitCode !== null) throw new Error(`The member exited with ${member.exitCode}`);
    const response = await fetch(`${url}/readyz`).catch(() => undefined);
    if (response?.status === 200) return;
    await sleep(100);
  }
  throw new Error("The member did not become ready");
}

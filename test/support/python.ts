import { spawnSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { cachePath } from "./cache.ts";
import { temporaryFolder } from "./folder.ts";
import { Child } from "./child.ts";

const REQUIREMENTS = ["openapi-python-client==0.29.1", "requests==2.34.2"];

/** Whether this machine has a Python that can install and run the generator. */
export const hasPython = (): boolean =>
  spawnSync("python3", ["-c", "import ensurepip, sys; assert sys.version_info >= (3, 15)"]).status === 0;

/** Returns the packages that a requirements.txt lists. */
export const requirementsIn = (path: string): string[] => readFileSync(path, "utf8").match(/^[^#\s]+/gm) ?? [];

/** Returns the folder of a virtual environment with these packages. It is cached, because installing takes a minute. */
export async function virtualEnvironment(requirements: readonly string[]): Promise<string> {
  const interpreter = await new Child("python3", ["-c", "import sys; print(sys.executable, sys.version)"]).output();
  const digest = createHash("sha256")
    .update([interpreter, ...requirements].join())
    .digest("hex");
  const link = cachePath(`python/${digest.slice(0, 16)}`);
  if (existsSync(join(link, "bin/python"))) return link;
  // An environment cannot be moved, so a link publishes it once it is complete.
  const folder = `${link}-${randomUUID()}`;
  await new Child("python3", ["-m", "venv", folder]).output();
  await new Child(join(folder, "bin/pip"), ["install", "--quiet", "--no-compile", ...requirements]).output();
  symlinkSync(folder, `${folder}.link`);
  renameSync(`${folder}.link`, link);
  return link;
}

/** Runs Python with given packages, or with `requests` and a client that is generated from an OpenAPI document. */
export class PythonClient implements Disposable {
  readonly #folder = temporaryFolder();
  #environment = "";

  /** Selects a virtual environment with these packages. */
  async install(requirements: readonly string[]): Promise<void> {
    this.#environment = await virtualEnvironment(requirements);
  }

  /** Any warning of the generator is an error, because each one means a missing function or type. */
  async generate(documentUrl: string): Promise<void> {
    await this.install(REQUIREMENTS);
    const flags = ["--url", documentUrl, "--output-path", "client", "--fail-on-warning"];
    await this.#run("openapi-python-client", ["generate", ...flags]);
  }

  /** Runs Python with these arguments, and returns the lines that it printed. */
  async python(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string[]> {
    const stdout = await this.#run("python", args, { ...env, PYTHONPATH: join(this.#folder, "client") });
    return stdout.trimEnd().split("\n");
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
    const PATH = [join(this.#environment, "bin"), env["PATH"] ?? process.env["PATH"]].join(delimiter);
    return new Child(program, args, { cwd: this.#folder, env: { ...process.env, ...env, PATH } }).output();
  }
}

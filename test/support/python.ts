import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";

const REQUIREMENTS = ["openapi-python-client==0.29.1", "requests==2.32.5"];
const execute = promisify(execFile);

/** Whether this machine has a Python that can install and run the generator. */
export const hasPython = (): boolean =>
  spawnSync("python3", ["-c", "import ensurepip, sys; assert sys.version_info >= (3, 11)"]).status === 0;

/** A temporary virtual environment, with given packages or with `requests` and a client that is generated from an OpenAPI document. */
export class PythonClient implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "concord-python-"));

  async install(requirements: readonly string[]): Promise<void> {
    await execute("python3", ["-m", "venv", join(this.#folder, "venv")]);
    await this.#run("pip", ["install", "--quiet", "--no-compile", ...requirements]);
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
    const PATH = [join(this.#folder, "venv/bin"), env["PATH"] ?? process.env["PATH"]].join(delimiter);
    return (await execute(program, args, { cwd: this.#folder, env: { ...process.env, ...env, PATH } })).stdout;
  }
}

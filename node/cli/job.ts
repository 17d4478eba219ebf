import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

/** The time that processes have to exit before the next, stronger signal. */
const GRACE_PERIOD_MS = 5_000;
const POLL_MS = 50;
/**
 * Defines a shell function that lists the job's processes, as `#listedInProc` and `#listedByPs` do. `$0` is the marker.
 * On Linux, `$1` is the session of the terminal, if there is one.
 */
const LIST_SCRIPT =
  process.platform === "linux"
    ? `session=$1
list() {
  for pid in $(grep -lsE "[)] [^Z] [0-9]+ [0-9]+ \${session:-$leader} [^)]*$" /proc/[0-9]*/stat | cut -d/ -f3); do
    if [ -z "$session" ] || grep -qsF -- "$0" "/proc/$pid/environ"; then echo "$pid"; fi
  done
}`
    : `terminal=$(ps -o tty= -p $PPID)
list() { ps eww -t $terminal -o pid=,command= | grep -F -- "$0" | awk '{ print $1 }'; }`;
/**
 * Reads the command's process ID and a second line. If the input ends earlier, as it does when this process is killed,
 * it kills the command and its process group. On Linux, the marker finds a command whose ID was not written yet. It then
 * kills the job's other processes until none is left, because each may just have started another.
 */
const GUARD_SCRIPT = `${LIST_SCRIPT}
read -r leader && read -r _ && exit
for pid in \${leader:-$(grep -lsF -- "$0" /proc/[0-9]*/environ | cut -d/ -f3)}; do kill -s KILL -- "-$pid" "$pid"; done
while [ "$(for pid in $(list); do kill -s KILL "$pid" && echo killed; done)" ]; do sleep 0.05; done`;

/**
 * A command with all processes that it starts, except those that begin a session of their own, as daemons do.
 *
 * Node.js can create a process group only together with a session, which has no terminal. In a terminal, the command
 * therefore stays in this process's group, and its processes are recognized by a variable that they inherit.
 */
export class Job implements Disposable {
  readonly child: ChildProcess;
  readonly #hasTerminal = hasTerminal();
  readonly #marker: string;
  readonly #guard: ChildProcess;
  #ending: Promise<void> | undefined;

  /** @param marker - the name of a variable in `env` whose value no other job has */
  constructor([file = "", ...parameters]: readonly string[], env: NodeJS.ProcessEnv, marker: string) {
    this.#marker = `${marker}=${env[marker]}`;
    // The guard starts first, so that the command never runs without it.
    const session = this.#hasTerminal && process.platform === "linux" ? statOf("self").session : "";
    const argv = ["-c", GUARD_SCRIPT, this.#marker, String(session)];
    this.#guard = spawn("/bin/sh", argv, { stdio: ["pipe", "ignore", "ignore"], detached: true });
    this.#guard.unref();
    // The job can run without its guard, as in an image without a shell.
    for (const each of [this.#guard, this.#guard.stdin]) each?.on("error", () => undefined);
    this.child = spawn(file, parameters, { stdio: "inherit", env, detached: !this.#hasTerminal });
    this.#guard.stdin?.write(`${this.child.pid ?? ""}\n`);
  }

  /** Passes on a request to stop. A terminal has already sent Ctrl-C to every process, so only the command gets it. */
  stop(signal: "SIGINT" | "SIGTERM"): void {
    if (signal === "SIGINT" && this.#hasTerminal) this.child.kill(signal);
    else this.#signal(signal);
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. Resolves when no process is left. */
  end(): Promise<void> {
    return (this.#ending ??= (async () => {
      this.#signal("SIGTERM");
      await this.#exited();
      while (this.#signal("SIGKILL")) await delay(POLL_MS);
    })());
  }

  /** Gives the processes that have outlived the command time to finish, and then ends them. */
  async endRemaining(): Promise<void> {
    await (this.#ending ?? this.#exited());
    await this.end();
  }

  [Symbol.dispose](): void {
    this.#guard.stdin?.end("\n");
  }

  async #exited(): Promise<void> {
    const deadline = performance.now() + GRACE_PERIOD_MS;
    while (this.#signal(0) && performance.now() < deadline) await delay(POLL_MS);
  }

  /** Returns whether any process has received the signal. */
  #signal(signal: NodeJS.Signals | 0): boolean {
    const { pid: leader, exitCode, signalCode } = this.child;
    if (leader === undefined) return false;
    const pids = new Set(process.platform === "linux" ? this.#listedInProc(leader) : this.#listedByPs(leader));
    if (exitCode === null && signalCode === null) pids.add(leader);
    // The command gets the signal first, so that a script does not continue with its next line.
    const ordered = [...pids].sort((a, b) => Number(b === leader) - Number(a === leader));
    return ordered.filter((pid) => attempt(() => process.kill(pid, signal))).length > 0;
  }

  /** Zombies are left out, because nothing collects them in a container without an init process. */
  #listedInProc(leader: number): number[] {
    const session = this.#hasTerminal ? statOf("self").session : leader;
    return readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .filter((pid) =>
        attempt(() => {
          const stat = statOf(pid);
          if (stat.session !== session || stat.isZombie) return false;
          return !this.#hasTerminal || readFileSync(`/proc/${pid}/environ`, "latin1").includes(this.#marker);
        }),
      )
      .map(Number);
  }

  #listedByPs(leader: number): number[] {
    const options = { encoding: "latin1", maxBuffer: Infinity } as const;
    const { error, stdout } = spawnSync("ps", [this.#hasTerminal ? "Teww" : "x", "-o", "pid=,pgid=,command="], options);
    return (error === undefined ? stdout.split("\n") : []).flatMap((line) => {
      const [pid = 0, group] = line.trim().split(/\s+/, 2).map(Number);
      return pid > 0 && (group === leader || line.includes(this.#marker)) ? pid : [];
    });
  }
}

/** Windows has no process groups, and its commands always share the console. */
function hasTerminal(): boolean {
  return process.platform === "win32" || attempt(() => (closeSync(openSync("/dev/tty", "r")), true));
}

function statOf(pid: string): { readonly isZombie: boolean; readonly session: number } {
  const text = readFileSync(`/proc/${pid}/stat`, "latin1");
  // The name before these fields is in parentheses, and may contain any character.
  const [state, , , session] = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return { isZombie: state === "Z", session: Number(session) };
}

/** Returns false if the check throws, as it does for a process that has just exited or belongs to another user. */
function attempt(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}

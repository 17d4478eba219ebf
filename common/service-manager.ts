import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

/** How long the service manager waits for the next message while a service starts. */
const START_EXTENSION_MS = 30_000;
const START_PERIOD_MS = 10_000;

interface NotifyLogger {
  warn(message: string, fields: Readonly<Record<string, unknown>>): void;
}

/**
 * Reports the state of this process to systemd, if its unit has `Type=notify`, `Type=notify-reload` or `WatchdogSec=`.
 * See sd_notify(3). The start timeout is extended until `ready`, because a member may wait for the rest of its cluster
 * indefinitely. A supervisor with its own watchdog must remove `WATCHDOG_USEC` from its members' environment, or they
 * reset its watchdog too.
 */
export class ServiceManager implements Disposable {
  readonly #socket: string;
  readonly #logger: NotifyLogger;
  readonly #watchdog: NodeJS.Timeout | undefined;
  readonly #starting: NodeJS.Timeout | undefined;
  #isReady = false;

  constructor(env: Readonly<Record<string, string | undefined>>, logger: NotifyLogger) {
    this.#socket = env["NOTIFY_SOCKET"] ?? "";
    this.#logger = logger;
    if (this.#socket === "") return;
    const { WATCHDOG_USEC: period = "", WATCHDOG_PID: pid = "" } = env;
    const extend = (): void => this.#send(`EXTEND_TIMEOUT_USEC=${START_EXTENSION_MS * 1000}`);
    this.#starting = setInterval(extend, START_PERIOD_MS).unref();
    const watchdogMs = Number(period) / 1000;
    if (watchdogMs > 0 && (pid === "" || lineage().includes(Number(pid))))
      this.#watchdog = setInterval(() => this.#send("WATCHDOG=1"), watchdogMs / 2).unref();
  }

  /** @param status - shown by `systemctl status` */
  ready(status: string): void {
    clearInterval(this.#starting);
    this.#isReady = true;
    this.#send(`READY=1\nSTATUS=${status}`);
  }

  /** Runs `reload` between the two messages that `systemctl reload` waits for with `Type=notify-reload`. */
  reloading(reload?: () => void): void {
    if (this.#isReady) this.#send(`RELOADING=1\nMONOTONIC_USEC=${process.hrtime.bigint() / 1000n}`);
    reload?.();
    if (this.#isReady) this.#send("READY=1");
  }

  stopping(): void {
    clearInterval(this.#starting);
    this.#isReady = false;
    this.#send("STOPPING=1\nSTATUS=Stopping");
  }

  [Symbol.dispose](): void {
    clearInterval(this.#starting);
    clearInterval(this.#watchdog);
  }

  #send(state: string): void {
    if (this.#socket === "") return;
    try {
      if (this.#socket.startsWith("/")) this.#sendDatagram(state);
      else this.#sendByProgram(state);
    } catch {
      // The package has no build for this platform.
      this.#sendByProgram(state);
    }
  }

  #sendDatagram(state: string): void {
    // Node.js has no Unix datagram sockets.
    const load = createRequire(import.meta.url);
    const { DgramSocket } = load("node-unix-socket") as { readonly DgramSocket: new () => DatagramSocket };
    const bytes = Buffer.from(state);
    const socket = new DgramSocket();
    try {
      socket.sendTo(bytes, 0, bytes.length, this.#socket, () => socket.close());
    } catch (error) {
      socket.close();
      throw error;
    }
  }

  /** Reaches abstract sockets too, but needs `NotifyAccess=all`. */
  #sendByProgram(state: string): void {
    const env = { ...process.env, NOTIFY_SOCKET: this.#socket };
    execFile("systemd-notify", state.split("\n"), { env }, (error) => {
      if (error !== null)
        this.#logger.warn("Cannot notify the service manager", {
          event: "process.notification_failed",
          state,
          reason: error.message,
        });
    });
  }
}

interface DatagramSocket {
  sendTo(bytes: Buffer, offset: number, length: number, path: string, done: () => void): void;
  close(): void;
}

/** This process and its ancestors: systemd supervises a script or `npx` that starts Concord. */
function lineage(): number[] {
  const pids = [process.pid, process.ppid];
  // Process 1 is left out unless it is the parent, because every process descends from it.
  for (let pid = parentOf(process.ppid); pid > 1; pid = parentOf(pid)) pids.push(pid);
  return pids;
}

/** Returns 0 if the process is gone or hidden. */
function parentOf(pid: number): number {
  try {
    return Number(/^PPid:\s*(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

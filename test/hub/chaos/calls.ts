// Tells which fault of a hub can explain that a channel or an endpoint got a call twice.

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** One run of a hub's process. */
export interface Life {
  /** The process before this one ended with kill -9. */
  followsKill?: boolean;
  signal?: "SIGKILL" | "SIGTERM";
  endedMs?: number;
  /** The times in which it was paused, or could not reach the store. */
  stalls?: readonly Period[];
}

/** A request of a hub on which a channel or an endpoint acted. */
export interface Call {
  readonly life: Life;
  readonly atMs: number;
  /** Undefined if the response was dropped. */
  respondedMs: number | undefined;
}

/** Recording a response takes one disk sync. A kill that came later than this cannot explain a duplicate. */
const RECORDING_MAX_MS = 5000;

export const PID_HEADER = "test-pid";
const ADD_PID = String.raw`const { prototype } = process.getBuiltinModule("node:net").Socket;
  const { write } = prototype;
  const named = (head) => head.replace("\r\nuser-agent: concord/", "\r\n${PID_HEADER}: " + process.pid + "$&");
  prototype.write = function (data, ...rest) {
    return write.call(this, typeof data === "string" ? named(data) : data, ...rest);
  };`;
/** Makes a hub name its process in each call. */
export const HUB_ENV = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(ADD_PID)}` };

/** Returns the failure of its hub that can have kept the response to a call from being recorded. */
export function failureDuring({ life, atMs, respondedMs = atMs }: Call): "kill -9" | "a pause or cut" | undefined {
  const isSoon = (failedMs: number): boolean => failedMs - respondedMs < RECORDING_MAX_MS;
  if (life.signal === "SIGKILL" && isSoon(life.endedMs!)) return "kill -9";
  return life.stalls?.some(({ fromMs, toMs }) => isSoon(fromMs) && atMs < toMs) ? "a pause or cut" : undefined;
}

import { InFlight } from "../../../common/in-flight.ts";

export interface Cancelable {
  cancel(): void;
}

/** The running calls of one signal. They share a listener, because adding one to a signal scans all others. */
class Listener {
  readonly calls = new InFlight<Cancelable, true>();

  handleEvent(): void {
    for (const call of this.calls.keys()) call.cancel();
  }
}

const LISTENERS = new WeakMap<AbortSignal, Listener>();

/** Cancels a call when the signal aborts, unless `stopListening` comes first. */
export function cancelOnAbort(signal: AbortSignal, call: Cancelable): void {
  if (signal.aborted) {
    call.cancel();
    return;
  }
  const listener = LISTENERS.getOrInsertComputed(signal, () => new Listener());
  if (listener.calls.size === 0) signal.addEventListener("abort", listener);
  listener.calls.set(call, true);
}

export function stopListening(signal: AbortSignal, call: Cancelable): void {
  const listener = LISTENERS.get(signal);
  if (listener?.calls.delete(call) === true && listener.calls.size === 0) signal.removeEventListener("abort", listener);
}

import { signal } from "@preact/signals";

const DOZE_MS = 60_000;
const SLEEP_MS = 15 * 60_000;

/** A forgotten tab should not load the members. It stops its watches when `dozing` and its session when `asleep`. */
export const attention = signal<"visible" | "hidden" | "dozing" | "asleep">("visible");

let timers: number[] = [];

function follow(): void {
  for (const timer of timers) clearTimeout(timer);
  attention.value = document.hidden ? "hidden" : "visible";
  if (!document.hidden) return;
  timers = [
    setTimeout(() => (attention.value = "dozing"), DOZE_MS),
    setTimeout(() => (attention.value = "asleep"), SLEEP_MS),
  ];
}

document.addEventListener("visibilitychange", follow);
follow();

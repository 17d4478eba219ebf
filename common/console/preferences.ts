import { effect, signal, type Signal } from "@preact/signals";
import { store, stored } from "./storage.ts";

/** Returns a setting that all tabs share. Its default is the first choice. */
export function preference<T extends string>(name: string, choices: readonly [T, ...T[]]): Signal<T> {
  const [first] = choices;
  const read = (): T => choices.find((each) => each === stored("localStorage", name)) ?? first;
  const chosen = signal(read());
  addEventListener("storage", () => (chosen.value = read()));
  effect(() => void store("localStorage", name, chosen.value === first ? undefined : chosen.value));
  return chosen;
}

const OWN_ZONE = new Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Operators compare times with logs in UTC. A page for other staff asks for their own zone with `data-zone`. */
const DEFAULT_ZONE = document.documentElement.dataset["zone"] === "own" ? OWN_ZONE : "UTC";

export const ZONES = [DEFAULT_ZONE, ...["UTC", OWN_ZONE].filter((each) => each !== DEFAULT_ZONE)] as const;
export const zone = preference("zone", ZONES);

export const theme = preference("theme", ["system", "light", "dark"]);
effect(() => void (document.documentElement.dataset["theme"] = theme.value));

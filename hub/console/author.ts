import { effect, signal } from "@preact/signals";
import { useLoad } from "../../common/console/requests/load.ts";
import { store, stored } from "../../common/console/storage.ts";
import { call } from "./api.ts";

/** The name that the user has entered in the preferences. */
export const authorName = signal(stored("localStorage", "author") ?? "");
effect(() => void store("localStorage", "author", authorName.value || undefined));

/** Returns the `sender` of replies. The default is the user of the token, so it is empty until that is known. */
export function useAuthor(): string {
  const { data } = useLoad((stop) => call<{ user?: string }>("GET", "v1/me", { signal: stop }), []);
  return authorName.value.trim() || (data === undefined ? "" : (data.user ?? "Agent"));
}

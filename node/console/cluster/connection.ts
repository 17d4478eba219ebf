// The state on which `useLoad` and `useSave` depend. The store's console and the hub's console each keep it up to date.
import { computed, signal } from "@preact/signals";

/** While the connection is lost: when the server last responded. */
export const lostAt = signal<number | undefined>(undefined);
/** Changes when loaded data may be out of date: after a sign-in, a lost connection, or a long time hidden. */
export const generation = signal(0);
/** Changes with the user's permissions. */
export const permissionsVersion = signal(0);
/** Counts the requests that were rejected because of the user's credentials or permissions. */
export const rejections = signal(0);
export const isLeaderless = signal(false);

/** Why nothing can be saved now, as a sentence. */
export const whyNotSave = computed(() => {
  if (lostAt.value !== undefined) return "Saving is disabled until the connection is restored.";
  return isLeaderless.value ? "Saving is disabled while the cluster has no leader." : undefined;
});

/** Commands that work against this very cluster when they are pasted. */
import { effect, signal } from "@preact/signals";
import type { StoreStatus } from "../../contract/rest.ts";
import { shellWord } from "../../text/shell.ts";
import { about, me } from "./account.ts";
import { call } from "./api.ts";

const DEFAULT_ENDPOINT = "http://127.0.0.1:2379";
const DEFAULT_ENDPOINTS = [DEFAULT_ENDPOINT, "http://localhost:2379"];
const isProxied = location.pathname !== "/console/";

/** Where clients reach the cluster: the address of this page, unless a path prefix shows that a proxy stands between. */
export const endpoint = signal(isProxied ? DEFAULT_ENDPOINT : location.origin);

effect(() => {
  if (me.value === undefined || !isProxied) return;
  const take = ({ health, memberId }: StoreStatus): void => {
    endpoint.value = health?.members.find(({ id }) => id === memberId)?.clientUrls[0] ?? DEFAULT_ENDPOINT;
  };
  call<StoreStatus>("GET", "api/v1/status").then(take, () => undefined);
});

/** For `concord` and `etcdctl`. Empty where they find the member by themselves; else with a space in front. */
export function endpointFlag(): string {
  return DEFAULT_ENDPOINTS.includes(endpoint.value) ? "" : ` --endpoints=${shellWord(endpoint.value)}`;
}

/** The cluster of `npm start` runs from a clone, where `concord` is not on the PATH. */
export const program = (): string => (about.value?.name === "dev" ? "npx concord" : "concord");

/** @param words - behind `concord`; text of others in them has gone through `shellWord`. */
export const concord = (words: string): string => `${program()}${endpointFlag()} ${words}`;

/** Undefined outside Kubernetes. @param words - made from the name of the ConcordCluster, which is quoted already. */
export function kubectl(words: (name: string) => string): string | undefined {
  const place = about.value?.kubernetes;
  return place && `kubectl -n ${shellWord(place.namespace)} ${words(shellWord(place.name))}`;
}

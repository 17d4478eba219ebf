import { signal } from "@preact/signals";
import { link, type Parameters, parseAddress } from "./text/address.ts";
import { NO_BYTES, textOf } from "./text/bytes.ts";

/** The view that the address bar names. */
export const route = signal(parseAddress(location.hash));

const follow = (): void => void (route.value = parseAddress(location.hash));
addEventListener("hashchange", follow);

export const parameterBytes = (name: string): Uint8Array => route.value.parameters.get(name) ?? NO_BYTES;

/** Empty if the address lacks it. */
export const parameter = (name: string): string => textOf(parameterBytes(name)) ?? "";

/** The address of this view with some parameters changed. */
export function linkWith(changed: Parameters): string {
  const { page, rest, parameters } = route.value;
  return link(page, rest, { ...Object.fromEntries(parameters), ...changed });
}

/** As a click on a link. */
export function go(href: string): void {
  location.hash = href;
  follow();
}

/** For filters: the back button does not step through every letter that was typed. */
export function setParameters(changed: Parameters): void {
  const href = linkWith(changed);
  route.value = parseAddress(href);
  try {
    history.replaceState(null, "", href);
  } catch {
    // Safari allows 100 of these in 10 seconds. The next one brings the address up to date.
  }
}

/** Clusters behind one proxy share an origin, so every name that the browser keeps contains the path of the page. */
export const ownName = (name: string): string => `concord:${location.pathname}:${name}`;

type Area = "localStorage" | "sessionStorage";

/** Browsers throw where people have forbidden storage. The console then works without it. */
export function stored(area: Area, name: string): string | undefined {
  try {
    return window[area].getItem(ownName(name)) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Undefined removes it. @returns false if the browser refuses, or has no room. */
export function store(area: Area, name: string, value: string | undefined): boolean {
  try {
    if (value === undefined) window[area].removeItem(ownName(name));
    else window[area].setItem(ownName(name), value);
    return true;
  } catch {
    return false;
  }
}

import { expect, test } from "vitest";
import { Lookups } from "./lookups.ts";

// These tests ask no name server.

const ADDRESSES = ["203.0.113.1"];
const dead = (count: number): string[] => Array.from({ length: count }, (_, at) => `dead${at}.test`);

/** The lookup of a name that starts with `dead` hangs until `endAll`. */
function lookupsWith(threads: number) {
  const hanging: ((error: Error) => void)[] = [];
  const lookUp = (host: string): Promise<string[]> =>
    host.startsWith("dead") ? new Promise((_, reject) => hanging.push(reject)) : Promise.resolve(ADDRESSES);
  const lookups = new Lookups(lookUp, threads, 200);
  const ask = (host: string) => lookups.addressesOf(host).catch((error: unknown) => (error as Error).message);
  const endAll = (): void => hanging.splice(0).forEach((reject) => reject(new Error("EAI_AGAIN")));
  return { hanging, ask, endAll };
}

test("a name that hangs takes one thread, however many callers wait for it", async () => {
  const { hanging, ask } = lookupsWith(2);
  const problems = await Promise.all(Array.from({ length: 60 }, () => ask("dead.test")));
  expect(new Set(problems)).toEqual(new Set(["could not be resolved within 0.2 s. Check its name server"]));
  expect(await ask("healthy.test")).toEqual(ADDRESSES);
  expect(hanging).toHaveLength(1);
});

test("many names that hang leave a thread for known names, and then half of the threads for new ones", async () => {
  const { hanging, ask, endAll } = lookupsWith(8);
  await ask("known.test");
  await Promise.all(dead(7).map(ask));
  expect(await ask("known.test")).toEqual(ADDRESSES);
  expect(await ask("new.test")).toMatch(/^was not called, because the lookups of other hosts hang, such as dead0.test/);

  endAll();
  expect(await ask("new.test")).toEqual(ADDRESSES);
  await Promise.all(dead(7).map(ask));
  expect(hanging).toHaveLength(4);
  expect(await ask("newer.test")).toEqual(ADDRESSES);
});

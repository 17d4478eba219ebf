import { me } from "./account.ts";
import { allows, type Question } from "./permissions.ts";

/** Every button that changes something asks this one function: `may("write", { key })`, `may("operate")`. */
export function may(...question: Question): boolean {
  return me.value !== undefined && allows(me.value, ...question);
}

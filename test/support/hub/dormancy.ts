import { onTestFinished, vi } from "vitest";
import { DORMANCY } from "../../../hub/history/partition/dormant.ts";
import { Person } from "../../../hub/history/partition/person.ts";

/**
 * Makes the partitions that are opened in this test keep one recipient loaded. The former object of a dormant person
 * counts as collected, so each wake unpacks the person.
 */
export function shrinkEarly(): { readonly wakes: number } {
  const counts = { wakes: 0 };
  const deref = Reflect.get(WeakRef.prototype, "deref") as (this: unknown) => unknown;
  const spies = [
    vi.spyOn(DORMANCY, "loadedPeople", "get").mockReturnValue(1),
    vi.spyOn(WeakRef.prototype, "deref").mockImplementation(function (this: unknown) {
      const target = deref.call(this);
      if (target !== undefined && !(target instanceof Person)) return target;
      counts.wakes += 1;
      return undefined;
    }),
  ];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  return counts;
}

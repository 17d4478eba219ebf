import { describe, expect, test } from "vitest";
import type { Period } from "../../history/internal.ts";
import { consequencesOf, type Holder, ownerOf, type Sighting } from "./holders.ts";
import { currentAddress } from "./periods.ts";

const number = (address: string, sinceMs: number): Period => ({ addresses: [address], sinceMs, isStable: false });
const id = (address: string, sinceMs: number): Period => ({ addresses: [address], sinceMs, isStable: true });
const holder = (name: string, ...periods: Period[]): Holder => ({ name, periods, mainFor: [] });

/** Applies events to the histories, and returns where a message to the number 107 goes from each of the first two. */
function addressesAfter(given: readonly Holder[], ...sightings: Sighting[]): (string | undefined)[] {
  let holders = given;
  for (const sighting of sightings) {
    const owner = ownerOf(holders, sighting)!;
    const others = holders.filter((each) => each !== owner);
    const { periods } = consequencesOf(owner, others, sighting);
    holders = holders.map((each) => ({ ...each, periods: periods.get(each)! }));
  }
  return holders.slice(0, 2).map(({ periods }) => currentAddress(periods, "107"));
}

describe("a number that is lost to a history with another id", () => {
  const holders = [
    holder("without an id", number("103", 10), number("107", 20)),
    holder("with the old id", number("107", 30), id("old", 30)),
    holder("with the new id", number("110", 70), id("new", 70)),
  ];
  const move = { numbers: ["107"], ids: ["old"], move: { from: "107", to: "110", isStable: false }, timeMs: 50 };
  const proof = { numbers: ["110"], ids: ["old"], move: { from: "110", to: "new", isStable: true }, timeMs: 50 };

  test("stays lost without a proof", () => {
    expect(addressesAfter(holders, move)).toEqual([undefined, "old"]);
  });

  test("returns when a late notice proves that both ids are one person's", () => {
    expect(addressesAfter(holders, move, proof)).toEqual(["110", "110"]);
    expect(addressesAfter(holders, move, proof, move, proof)).toEqual(["110", "110"]);
  });

  test("does not return if a stranger has got it since", () => {
    const stranger = holder("stranger", number("110", 90), id("other", 90));
    const taking = { numbers: ["110"], ids: ["other"], timeMs: 90 };
    expect(addressesAfter([...holders, stranger], taking, move, proof)).toEqual([undefined, "new"]);
  });
});

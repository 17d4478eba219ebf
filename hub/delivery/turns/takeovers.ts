import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import {
  checked,
  type Engine,
  type ForPerson,
  type Person,
  type PersonInfo,
  PersonPatch,
} from "../../history/internal.ts";
import type { Turns } from "./turns.ts";

type Takeover = PersonPatch & Required<Pick<PersonPatch, "handledBy">>;

/** Records whether the bot or a human handles each person. */
export class Takeovers {
  readonly #engine: Engine;
  readonly #get: ForPerson<undefined, PersonInfo>;
  readonly #update: ForPerson<Takeover, PersonInfo>;

  constructor(engine: Engine, turns: Turns) {
    this.#engine = engine;
    this.#get = engine.runner.defineRead("getPerson", infoOf);
    const update = async (person: Person, { handledBy, lease }: Takeover): Promise<PersonInfo> => {
      const old = infoOf(person);
      const { id, profile } = person.existingKey;
      if (handledBy !== old.handledBy)
        await person.partition.marking.saveProfile(person, {
          ...profile,
          handledBy,
          handledSince: person.tail.changed,
        });
      // A reply needs the lock that this holds, so none is stored after a takeover.
      if (handledBy === "human") turns.takeOver(id, lease);
      return infoOf(person);
    };
    this.#update = engine.runner.defineWrite("updatePerson", update, { isRepeatable: true });
  }

  async get(name: string): Promise<PersonInfo> {
    return this.#get(this.#engine.pseudonymOf(name), undefined);
  }

  async update(name: string, given: unknown): Promise<PersonInfo> {
    const patch = checked("patch", PersonPatch, given);
    if (patch.handledBy === undefined) throw invalidArgument("patch is empty, expected handledBy");
    this.#engine.hubs.requireUpgraded("handledBy");
    return this.#update(this.#engine.pseudonymOf(name), patch as Takeover);
  }
}

function infoOf({ key, tail }: Person): PersonInfo {
  if (key === undefined)
    throw new ConcordError("CONCORD_NOT_FOUND", "There is no such person. Check the name or the number");
  return { name: key.name, changed: tail.changed, handledBy: key.profile.handledBy ?? "bot" };
}

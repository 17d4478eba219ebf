import { type Static, Type } from "typebox";
import { name, optional, text } from "./schema-fields.ts";

// The JSON schemas of partial results, which list the people who could not be read.

export const PARTIAL = Type.Boolean({
  description: "Accepts a result without the people who cannot be read. `missing` then lists them.",
});

export const MissingPerson = Type.Object({
  person: optional(name("The person's name. It is absent if it cannot be read, or if the caller may not see it.")),
  code: text("The code of the error."),
  message: text("The cause, and the next step."),
});
export type MissingPerson = Static<typeof MissingPerson>;

export const MISSING = Type.Array(MissingPerson, {
  description: "The people who could not be read. It is present only if the result is incomplete.",
});

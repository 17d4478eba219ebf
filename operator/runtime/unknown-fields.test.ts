import { expect, test } from "vitest";
import { ApiError } from "./api-error.ts";
import { writeKnownFields } from "./unknown-fields.ts";

const unknown = (...paths: string[]) =>
  new ApiError(500, "", paths.map((path) => `  .status.${path}: field not declared in schema`).join("\n"));

test("leaves out only the fields that the API server names", async () => {
  const status = { time: 1, recovery: { time: 2, source: "Backup" }, members: [{ name: "a.b", lag: 1 }], drill: {} };
  const errors = [unknown("recovery.time", 'members[name="a.b"].lag'), unknown("drill")];
  const write = (known: object) => (errors.length > 0 ? Promise.reject(errors.shift()!) : Promise.resolve(known));
  expect(await writeKnownFields(status, write)).toEqual({
    time: 1,
    recovery: { source: "Backup" },
    members: [{ name: "a.b" }],
  });
});

test("gives up if the status lacks the field", async () => {
  await expect(writeKnownFields({ time: 1 }, () => Promise.reject(unknown("drill")))).rejects.toThrow("drill");
});

import { expect, test } from "vitest";
import { readJobFailure } from "./saved-backup.ts";

test.each<[string, string, object | undefined]>([
  ["a report", '{"message":"No data","isEmpty":true}', { message: "No data", isEmpty: true }],
  ["another error", "Failed: The data directory is damaged", undefined],
  ["a result", '{"clusterId":"a","keys":1}', undefined],
])("the termination message of %s", (_, text, failure) => {
  expect(readJobFailure(text)).toEqual(failure);
});

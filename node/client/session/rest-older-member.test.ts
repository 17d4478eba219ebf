import { expect, test } from "vitest";
import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import { blameOlderMember } from "./rest-older-member.ts";

const codeOf = (code: ErrorCode, message: string): ErrorCode =>
  blameOlderMember(new ConcordError(code, message), "http://n1:2379").code;

test.each<[ErrorCode, string]>([
  ["CONCORD_NOT_FOUND", "There is nothing at POST /api/v1/merge/k"],
  ["CONCORD_INVALID_ARGUMENT", 'Unknown query parameter "where", expected key, rangeEnd, prefix'],
])("reports a member as too old if it responds with %s: %s", (code, message) => {
  expect(codeOf(code, message)).toBe("CONCORD_UNIMPLEMENTED");
});

test.each<[ErrorCode, string]>([
  ["CONCORD_URI_TOO_LONG", "The address has 30000 bytes, at most 24576 are allowed"],
  ["CONCORD_INVALID_ARGUMENT", "The body is not as expected: /compare/0/count is -1, which must be >= 0"],
])("an invalid request keeps the code %s", (code, message) => expect(codeOf(code, message)).toBe(code));

import { expect, test } from "vitest";
import { type KeptTokensInput, type KeptUser, planKeptTokens, TOGETHER_MS } from "./kept-tokens.ts";

const tokens = { token: "old", previous: "", rotatedAt: 1 };
const KEPT = { objectUID: "first", userUID: "u1", tokens };

const next = (user: KeptUser | undefined, more: Partial<KeptTokensInput> = {}, now = 0) =>
  planKeptTokens(
    {
      kept: { web: KEPT },
      objectUid: "first",
      users: new Map(user && [["web", user]]),
      isAwaited: () => false,
      ...more,
    },
    now,
  );

test("a user's tokens follow its Secret, and stay while the cluster cannot be reached", () => {
  const rotated = { ...tokens, token: "new" };
  expect(next({ uid: "u1", tokens: rotated })).toEqual({ web: { ...KEPT, tokens: rotated } });
  expect(next({ uid: "u1" })).toEqual({ web: KEPT });
  expect(next({ uid: "u1", tokens: null })).toEqual({});
});

test.each([
  ["deleted", undefined],
  ["created again", { uid: "u2" }],
])("the tokens of a user that was %s are dropped unless the cluster is deleted soon", (_, user) => {
  const kept = next(user);
  expect(next(user, { kept }, TOGETHER_MS - 1)).toEqual({ web: { ...KEPT, deletedAt: 0 } });
  expect(next(user, { kept }, TOGETHER_MS)).toEqual({});
});

test("after an adoption, tokens wait for their user only while it is awaited", () => {
  expect(next(undefined, { objectUid: "second", isAwaited: () => true }, 10 * TOGETHER_MS)).toEqual({ web: KEPT });
  expect(next({ uid: "u2" }, { objectUid: "second" })).toEqual({ web: KEPT });
  expect(next(undefined, { objectUid: "second" })).toEqual({});
});

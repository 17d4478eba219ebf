import { expect, test } from "vitest";
import { SESSION_WINDOW } from "../../contract/wire/types.ts";
import { WriteSession } from "./write-session.ts";

test("a session acknowledges finished writes, up to the oldest pending one", () => {
  const session = new WriteSession();
  const [first, second, third] = [session.begin(), session.begin(), session.begin()];
  session.end(second);
  expect(session.attempt(third)).toMatchObject({ sequence: 3, acknowledgedBelow: 1 });
  session.end(first);
  expect(session.attempt(third)).toMatchObject({ sequence: 3, acknowledgedBelow: 3 });
  session.end(third);
  expect(session.attempt(session.begin())).toMatchObject({ sequence: 4, acknowledgedBelow: 4 });
});

test("a session is full when its next write would be too far ahead of the oldest pending one", () => {
  const session = new WriteSession();
  const first = session.begin();
  while (!session.isFull) session.end(session.begin());
  expect(session.attempt(session.begin() - 1)).toMatchObject({ sequence: SESSION_WINDOW, acknowledgedBelow: 1 });
  session.end(first);
  expect(session.isFull).toBe(false);
});

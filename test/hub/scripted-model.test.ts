import { expect, test } from "vitest";
import { startScriptedModel } from "../../examples/scripted-model.ts";

test("the examples' model fails on request, and answers the next question of that chat", async () => {
  const url = `${await startScriptedModel()}/chat/completions`;
  const statusOf = async (content: string): Promise<number> => {
    const body = JSON.stringify({ model: "scripted", messages: [{ role: "user", content }] });
    const response = await fetch(url, { method: "POST", body });
    await response.text();
    return response.status;
  };
  expect(await statusOf("Fail, please")).toBe(400);
  expect(await statusOf("Fail, please\n\nHello")).toBe(200);
  expect(await statusOf("Hello\n\nFail, please")).toBe(400);
});

import { join } from "node:path";
import { virtualEnvironment } from "../../support/python.ts";

export const PACKAGE = join(import.meta.dirname, "../../../hub/python");
const REQUIREMENTS = [
  "httpx==0.29.0",
  "langchain==1.7.2",
  "langchain-openai==1.8.11",
  "langgraph==1.3.7",
  "mypy==2.5.0",
  "openai==3.80.0",
  "openai-agents==0.30.0",
  "pydantic-ai-slim[openai]==2.85.0",
  "ruff==0.17.9",
];

/** Returns the variables for an interpreter that has the frameworks, and this checkout's package. */
export async function installBots() {
  const environment = await virtualEnvironment(REQUIREMENTS);
  return { PYTHON: join(environment, "bin/python"), PYTHONPATH: PACKAGE, no_proxy: "127.0.0.1" };
}

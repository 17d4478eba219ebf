// Builds the package during `npm install`. If development dependencies were omitted, it installs them for the build and
// removes them afterwards.
import { execSync } from "node:child_process";
import { existsSync } from "node:fs";

const run = (command) => execSync(command, { stdio: "inherit", env: { ...process.env, CONCORD_PREPARING: "yes" } });
const isComplete = existsSync("node_modules/typescript-7") && existsSync("node_modules/rolldown");

// `npx concord` in a checkout runs this script too. A build would delay it, and replace the files of running members.
const isBuiltForNpx = process.env["npm_command"] === "exec" && existsSync("dist/program/node.js");

// The variable prevents recursion, because installing the tools runs this script again.
if (process.env["CONCORD_PREPARING"] === undefined && !isBuiltForNpx) {
  if (!isComplete) run("npm install --include=dev --no-save --no-audit --no-fund");
  run("npm run build");
  if (!isComplete) run("npm prune --omit=dev --ignore-scripts --no-audit --no-fund");
}

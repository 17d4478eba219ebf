import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { runCommand } from "../../support/command.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { serverForTest } from "../fixtures.ts";
import { startShipper } from "./shipper.ts";

/** Starts a member that responds to every request with a real status, changed as given. */
async function memberReporting(changes: object): Promise<{ url: string; paths: string[] }> {
  await using admin = new AdminClient((await serverForTest()).url);
  const status = JSON.stringify({ ...(await admin.status()), ...changes });
  const paths: string[] = [];
  const server = createServer((request, response) => {
    paths.push(request.url ?? "");
    response.writeHead(200, { "content-type": "application/json" }).end(status);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, paths };
}

test("a shipper refuses a member of 0.6.0, and writes nothing", async () => {
  const { url, paths } = await memberReporting({ version: "0.6.0" });
  const folder = temporaryFolder();
  const stop = startShipper([`${folder}/`], { endpoints: url });
  await until(() => paths.length >= 2);
  const { out, err } = await stop();
  expect(out + err).toContain("runs Concord 0.6.0, but this shipper needs 0.7.0 or newer");
  expect([new Set(paths), readdirSync(folder)]).toEqual([new Set(["/admin/v1/status"]), []]);
});

test("a restore refuses a member of 0.6.0, which would reuse revisions", async () => {
  const { url, paths } = await memberReporting({ version: "0.6.0" });
  const { err } = await runCommand(["snapshot", "found", `${temporaryFolder()}/backup.snap`], { endpoints: url });
  expect(err).toContain("CONCORD_MEMBERS_TOO_OLD");
  expect(paths).toEqual(["/admin/v1/status"]);
});

test("the status names the upgrade step for a member that is too old to report its health", async () => {
  const { url } = await memberReporting({ version: "0.1.0", health: undefined });
  const { out } = await runCommand(["status"], { endpoints: url });
  expect(out).toContain("runs Concord 0.1.0, but a rolling upgrade must start from 0.7.0. Upgrade every member");
});

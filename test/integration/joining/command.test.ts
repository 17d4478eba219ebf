import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "../../../node/storage/node-disk.ts";
import { NoteFiles } from "../../../node/storage/note-files.ts";
import { runCommand } from "../../support/command.ts";
import { freePort } from "../../support/free-port.ts";
import { expectVoters, Load, Replicas, SECRET, votersOf } from "./replicas.ts";

const CONCORD = join(import.meta.dirname, "../../../node/cli/concord.js");

/** A `concord node` in a working directory of its own, which has the secret file. */
class Node {
  log = "";
  readonly #child: ChildProcess;

  constructor(replicas: Replicas, slot: number, url: string, ...flags: string[]) {
    const cwd = replicas.path(`node-${slot}`);
    mkdirSync(cwd, { recursive: true });
    writeFileSync(join(cwd, "secret"), `\ufeff${SECRET}\r\n`);
    const common = [`--join=${replicas.seeds.join()}`, "--size=3", "--cluster-secret-file=secret"];
    const addresses = [`--listen-peer-urls=${replicas.url(slot)}`, `--listen-client-urls=${url}`];
    this.#child = spawn(process.execPath, [CONCORD, "node", ...common, ...addresses, ...flags], { cwd });
    this.#child.stderr?.on("data", (chunk) => (this.log += String(chunk)));
    onTestFinished(async () => {
      await this.stop("SIGKILL");
    });
  }

  async ready(): Promise<void> {
    await expect.poll(() => this.log, { timeout: 60_000 }).toContain("ready to serve client requests");
  }

  /** Returns the exit status. */
  async stop(signal: NodeJS.Signals): Promise<unknown> {
    return this.#child.kill(signal) ? (await once(this.#child, "exit"))[0] : undefined;
  }
}

test("concord node joins embedded replicas, hands its vote over at SIGTERM, and can leave", async () => {
  const replicas = await Replicas.at(4);
  const url = `http://127.0.0.1:${await freePort()}`;
  const first = new Node(replicas, 0, url);
  const [a, b] = await Promise.all([replicas.open(1), replicas.open(2), first.ready()]);
  const name = new NoteFiles(new NodeDisk(), replicas.path("node-0/default.concord")).read("name");
  expect(first.log).toContain(`"member":"${name}"`);
  const settings = await fetch(`${url}/api/v1/cluster/settings`).then((response) => response.text());
  expect(settings).toContain("cluster-secret-file");
  const check = ["config", "check", "--output=json", `--join=${replicas.seeds[0]}`];
  const checked = await runCommand([...check, `--cluster-secret-file=${replicas.path("node-0/secret")}`]);
  expect(checked.status).toBe(0);

  const spare = await replicas.open(3);
  const load = new Load();
  load.start(a);
  await a.admin.transfer(name);
  expect(await first.stop("SIGTERM")).toBe(0);
  await expectVoters(a, [a, b, spare]);
  expect(a.status().departures).toMatchObject([{ name, reason: "closed" }]);
  expect(JSON.stringify([first.log, settings, checked])).not.toContain(SECRET);

  const second = new Node(replicas, 0, url, "--leave-on-shutdown");
  await second.ready();
  await spare.close();
  await expect.poll(() => votersOf(a)).toContain(name);
  expect(await second.stop("SIGTERM")).toBe(0);
  await expectVoters(a, [a, b]);
  expect(second.log).not.toContain("member.leave_failed");
  await load.expectIntact(b);
});

import { connect } from "node:net";
import { cpuSecondsOf } from "../../bench/system.ts";
import { type Members, startMembers } from "./members.ts";
import { quantile } from "../../support/quantile.ts";
import { report, spread } from "./report.ts";

const CONNECTIONS = 16;
const ROUNDS = 7;
const ROUND_MS = 2000;
const VALUE = "the-value-that-ends-each-response";

/** Alternates between two members that differ only in `--enable-console`. */
export async function measureReads(): Promise<void> {
  await using on = await startMembers(1);
  await using off = await startMembers(1, { CONCORD_ENABLE_CONSOLE: "false" });
  const statuses = await Promise.all([on, off].map(async ({ url }) => (await fetch(`${url}/console/`)).status));
  if (statuses.join() !== "200,404") throw new Error(`The consoles responded with ${statuses.join(" and ")}`);
  const sides = [on, off].map((members) => ({ members, rates: [] as number[], cpuUs: [] as number[] }));
  for (const { members } of sides) {
    await members.client.put("key", VALUE);
    await read(members);
  }
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const { members, rates, cpuUs } of round % 2 === 0 ? sides : sides.toReversed()) {
      const before = cpuSecondsOf(members.pids[0]!);
      const count = await read(members);
      rates.push(count / (ROUND_MS / 1000));
      cpuUs.push(((cpuSecondsOf(members.pids[0]!) - before) * 1e6) / count);
    }
  }
  for (const { members, rates, cpuUs } of sides)
    report(
      `REST reads, console ${members === on ? "on" : "off"}`,
      `${spread(rates)} a second, ${spread(cpuUs, 1)} µs each`,
    );
  const [withIt, without] = sides.map(({ rates }) => quantile(rates, 0.5));
  report("on / off", `${(withIt! / without!).toFixed(2)}x`);
}

/** Returns the number of completed reads. It uses raw sockets, because an HTTP client would be the bottleneck. */
async function read({ url }: Members): Promise<number> {
  const { hostname, port, host } = new URL(url);
  const request = `GET /api/v1/kv/key HTTP/1.1\r\nHost: ${host}\r\n\r\n`;
  const until = performance.now() + ROUND_MS;
  let count = 0;
  const keepRequesting = (): Promise<void> =>
    new Promise((resolve, reject) => {
      let response = "";
      const socket = connect({ host: hostname, port: Number(port), noDelay: true }, () => socket.write(request));
      socket
        .setEncoding("latin1")
        .on("error", reject)
        .on("close", () => resolve());
      socket.on("data", (chunk: string) => {
        response += chunk;
        if (!response.startsWith("HTTP/1.1 200")) socket.destroy(new Error(response));
        if (!response.includes(VALUE)) return;
        response = "";
        count += 1;
        if (performance.now() < until) socket.write(request);
        else socket.end();
      });
    });
  await Promise.all(Array.from({ length: CONNECTIONS }, keepRequesting));
  return count;
}

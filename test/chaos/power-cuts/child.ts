// Runs the workload in its argument, or else checks the directories that its parent sends.
import { Prng } from "../../support/prng.ts";
import { BEGIN, type Check, type Finding, findingOf, type Run } from "./lab.ts";
import { mark } from "./mark.ts";
import { Members } from "./members.ts";
import { type Workload, WORKLOADS } from "./workloads.ts";

async function run({ name, site, seed }: Run): Promise<void> {
  const [workload, members]: [Workload, Members] = [WORKLOADS[name], new Members(site)];
  await workload.run({ site, members }, new Prng(seed), () => mark(BEGIN));
  await members.stop();
  if (members.errors.length > 0 && workload.damages !== true) throw new Error(members.errors.join("\n"));
}

async function check({ name, site, marks }: Check): Promise<Finding> {
  const [workload, members]: [Workload, Members] = [WORKLOADS[name], new Members(site)];
  try {
    await workload.check!({ site, members }, marks);
    return { outcome: members.errors.length === 0 ? "right" : "repaired", detail: members.errors.join(". ") };
  } catch (error) {
    return findingOf(error);
  } finally {
    await members.stop();
  }
}

if (process.argv[2] !== undefined) await run(JSON.parse(process.argv[2]) as Run);
else process.on("message", (request: Check) => void check(request).then((finding) => process.send!(finding)));

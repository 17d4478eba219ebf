import { writeFileSync } from "node:fs";
import { sendHttp } from "./apis.ts";
import { get } from "./http-requests.ts";
import { type Identity, JOINED_COMMANDS, joinFlags, producerOf } from "./joining.ts";
import { type ReleasedProgram, startMember } from "./program.ts";
import type { Recorder } from "./recorder.ts";
import { responseOfCommand } from "./sessions.ts";

/** Records the data directory of a replica that has founded a cluster, and has a work queue. */
export async function recordJoining(program: ReleasedProgram, recorder: Recorder, directory: string): Promise<void> {
  const { release } = recorder;
  const founder = await startMember(program, directory, await joinFlags(release, true));
  await program.library(producerOf(founder.url));
  await founder.child.stop("SIGTERM");
  recorder.archive(directory, "data/joined");

  // The commands change the data, so they run after it is archived.
  const { url, child } = await startMember(program, directory, await joinFlags(release, false));
  const { clusterId, id, name } = (await sendHttp(url, get("/admin/v1/status"))).body as Identity;
  writeFileSync(release.path("data/joined.json"), JSON.stringify({ clusterId, id, name }));
  await recorder.recordWith("data/joined.jsonl", JOINED_COMMANDS, async ({ argv }) =>
    responseOfCommand(await program.concord(argv, { url })),
  );
  await child.stop();
}

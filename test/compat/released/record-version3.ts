import { join } from "node:path";
import { fileLocation } from "../../../common/objects/file-location.ts";
import { loadSnapshotFile } from "../../../node/backup/snapshot-file.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { sendHttp } from "./apis.ts";
import { get, post } from "./http-requests.ts";
import { type ReleasedProgram, SLOW, startMember } from "./program.ts";
import { moveIntoCheckpoint, type Recorder, writeAll } from "./recorder.ts";
import { ABSENT_PEERS, expiringWrites } from "./version3.ts";

/** Records the data directory and a backup of a killed voter with two learners, TTLs and work queues. */
export async function recordVersion3(program: ReleasedProgram, recorder: Recorder, directory: string): Promise<void> {
  const { url, child } = await startMember(program, directory);
  await addLearners(program, url, `${directory}-learner`);
  await program.library(expiringWrites(url, "checkpoint"));
  await moveIntoCheckpoint(url, directory);
  await program.library(expiringWrites(url, "log"));
  const file = recorder.release.path("backups/version3.snap.zst");
  const { status, err } = await program.concord(["snapshot", "save", file], { url });
  if (status !== 0) throw new Error(err);
  await child.stop("SIGKILL");
  recorder.archive(directory, "data/version3");
}

/** The first learner stops after it has published its retention. The second never starts, which needs meta format 5. */
async function addLearners(program: ReleasedProgram, url: string, directory: string): Promise<void> {
  const { members } = (await sendHttp(url, get("/admin/v1/status"))).body as { members: { peerUrls: string[] }[] };
  const voter = members[0]!.peerUrls[0]!;
  await writeAll(url, [post("/v3/cluster/member/add", { peerURLs: [ABSENT_PEERS.stopped], isLearner: true })]);
  const learner = await startMember(program, directory, [
    ...["--name=n2", `--listen-peer-urls=${ABSENT_PEERS.stopped}`, "--initial-cluster-state=existing"],
    `--initial-cluster=n1=${voter},n2=${ABSENT_PEERS.stopped}`,
  ]);
  await until(async () => (await retentionsAt(program, url)) === 2, SLOW);
  await learner.child.stop("SIGKILL");
  await writeAll(url, [post("/v3/cluster/member/add", { peerURLs: [ABSENT_PEERS.pending] })]);
}

/** Returns the number of members that have published a retention. Only a backup shows that. */
async function retentionsAt(program: ReleasedProgram, url: string): Promise<number> {
  const file = join(temporaryFolder(), "backup");
  await program.concord(["snapshot", "save", file], { url });
  return (await loadSnapshotFile(fileLocation(file))).machine.retentions.length;
}

/** The command with which a worker completes its jobs and claims the next ones (adr/0076). */
import type {
  ChosenJob,
  ClaimJobs,
  JobClaim,
  JobsClaimed,
  KeyValue,
  DeleteOperation,
  PutOperation,
} from "../contract/operations.ts";
import { DEFAULT_ATTEMPTS, type JobKeys, keysOfJob, RUNNING } from "../contract/queue-layout.ts";
import type { Budget, Sliced } from "./budget.ts";
import { chooseJobs } from "./choose-jobs.ts";
import type { FieldReader, FieldWriter } from "./fields.ts";
import { bytesOfLatin1, EMPTY, latin1 } from "./key-range.ts";
import { putOf } from "./operations.ts";
import { textIn } from "./queue-steps.ts";
import type { Store, View } from "./store.ts";
import { previousRow } from "./txn.ts";

/** The command claims no further job once the values in its reply have reached this size. */
const VALUES_BYTES_MAX = 1024 * 1024;

type Write = PutOperation | DeleteOperation;

/** The part of the reply that does not consist of rows. */
export type Choice = Omit<JobsClaimed, "rows">;

/**
 * Every write of this command is one that a full store or tenant takes, so it checks no limit. It leaves each
 * other job unclaimed, and the worker takes that job's next step in a txn.
 */
export function* claimJobs(store: Store, command: ClaimJobs, budget: Budget): Sliced<JobsClaimed> {
  const { completed, leases, maxAttempts, skipsRepeats } = command;
  const prefix = latin1(command.prefix);
  const find = (id: string, role: keyof JobKeys): number =>
    store.find(store.committed, bytesOfLatin1(keysOfJob(prefix, id)[role]));
  const attemptsOf = (job: number): number => {
    const attempts = Number(textIn(store.rowInPlace(job)));
    return Number.isSafeInteger(attempts) && attempts > 0 ? attempts : 0;
  };
  const isRepeat = (attempts: number): boolean => attempts >= DEFAULT_ATTEMPTS && attempts < maxAttempts;
  const isWanted = (id: string): boolean => !skipsRepeats || !isRepeat(attemptsOf(find(id, "job")));
  const ids = yield* chooseJobs(store, { prefix, count: leases.length, isWanted }, budget);
  let bytes = 0;
  const jobs = ids.map((id, at): ChosenJob => {
    const job = find(id, "job");
    const value = find(id, "value");
    const attempts = attemptsOf(job);
    const isClaimed =
      attempts < Math.min(maxAttempts, DEFAULT_ATTEMPTS) &&
      bytes < VALUES_BYTES_MAX &&
      store.leases.has(leases[at] as bigint);
    if (isClaimed && value !== 0) bytes += store.versions.plainLength(value);
    return { id: bytesOfLatin1(id), revision: store.versions.modRevision(job), attempts, isClaimed };
  });
  const lost = completed.filter(({ id, revision }) => {
    const claim = find(latin1(id), "claim");
    return claim === 0 || store.versions.modRevision(claim) !== revision;
  });
  const choice = { type: "claimJobs", lost, jobs } as const;
  store.begin(true);
  for (const write of writesOf(command, choice))
    if (write.type === "put") store.put(write.key, write.value, write.lease);
    else store.remove(write.key);
  store.commit();
  return withValues(store, store.committed, command, choice, budget);
}

/** Returns the writes that a choice stands for. Without one, they are the writes that the command is known to ask for. */
export function writesOf({ prefix, completed, leases }: ClaimJobs, choice?: Choice): Write[] {
  const { lost = [], jobs = [] } = choice ?? {};
  const nameOf = ({ id, revision }: JobClaim): string => `${revision} ${latin1(id)}`;
  const lostNames = new Set(lost.map(nameOf));
  const writes: Write[] = [];
  for (const each of completed) {
    if (lostNames.size > 0 && lostNames.has(nameOf(each))) continue;
    const { job, claim, value } = keysOfJob(latin1(prefix), latin1(each.id));
    for (const key of [job, claim, value])
      writes.push({ type: "delete", key: bytesOfLatin1(key), rangeEnd: EMPTY, previous: false });
  }
  const put = (key: string, value: string, lease = 0n): Write =>
    putOf({ key: bytesOfLatin1(key), value: bytesOfLatin1(value), lease });
  jobs.forEach(({ id, attempts, isClaimed }, at) => {
    const { job, claim } = keysOfJob(latin1(prefix), latin1(id));
    if (isClaimed) writes.push(put(claim, RUNNING, leases[at]), put(job, String(attempts + 1)));
  });
  return writes;
}

/** Adds the values of the claimed jobs, as the view shows them. */
export function withValues(
  store: Store,
  view: View,
  { prefix }: ClaimJobs,
  choice: Choice,
  budget: Budget,
): JobsClaimed {
  const rows = choice.jobs.flatMap(({ id, isClaimed }): KeyValue | [] => {
    const version = isClaimed ? store.find(view, bytesOfLatin1(keysOfJob(latin1(prefix), latin1(id)).value)) : 0;
    return previousRow(store, version, budget) ?? [];
  });
  return { ...choice, rows };
}

/** Log entries, forwarded outcomes and the records for retries share these layouts. */
export function writeClaims(writer: FieldWriter, claims: readonly JobClaim[]): void {
  writer.u32(claims.length);
  for (const { id, revision } of claims) writer.bytes(id).u53(revision);
}

export function readClaims(reader: FieldReader): JobClaim[] {
  const claims: JobClaim[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) claims.push({ id: reader.bytes(), revision: reader.u53() });
  return claims;
}

export function writeChoice(writer: FieldWriter, { lost, jobs }: Choice): void {
  writeClaims(writer, lost);
  writeClaims(writer, jobs);
  for (const { attempts, isClaimed } of jobs) writer.u53(attempts).u8(Number(isClaimed));
}

export function readChoice(reader: FieldReader): Choice {
  const lost = readClaims(reader);
  const jobs = readClaims(reader).map((job) => ({ ...job, attempts: reader.u53(), isClaimed: reader.u8() !== 0 }));
  return { type: "claimJobs", lost, jobs };
}

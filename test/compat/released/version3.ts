// The data that machine version 3 added. Tests open it as if the member had been down for `DOWNTIME_MS`.

export const HOUR_MS = 3_600_000;
export const DOWNTIME_MS = 2 * HOUR_MS;

/** The recorded voter calls its learners at these URLs, where nothing listens during the tests. */
export const ABSENT_PEERS = { stopped: "http://127.0.0.2:21480", pending: "http://127.0.0.3:21480" } as const;

/**
 * A program that leaves keys and jobs which are due in an hour and in a day, a lease of an hour, a completed job, and
 * one that a worker has claimed.
 */
export const expiringWrites = (url: string, folder: string): string => `
  import { connect } from "concord-kv/client";
  const client = await connect({ endpoints: ["${url}"] });
  const lease = await client.lease(3600);
  await client.put("${folder}/leased", "", { lease: lease.id });
  const jobs = client.queue("${folder}-jobs/");
  for (const [id, ms] of [["hour", ${HOUR_MS}], ["day", ${24 * HOUR_MS}]]) {
    await client.put("${folder}/" + id, "", { ttlMs: ms });
    await jobs.add(id, { id, delayMs: ms });
  }
  for (const id of ["completed", "claimed"]) await jobs.add(id, { id });
  await jobs.work(async ({ id }) => id === "claimed" && process.exit(), { concurrency: 1, ttlSeconds: 3600 });`;

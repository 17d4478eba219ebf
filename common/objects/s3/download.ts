import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { GetObjectCommand, type GetObjectCommandOutput, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { backoffMs, withJitter } from "../../timing.ts";
import { locationError } from "../location.ts";
import { sliced } from "../slices.ts";
import type { Bucket } from "./bucket.ts";
import { BucketFailure } from "./failure.ts";

/** The maximum number of consecutive interruptions without any progress. */
const INTERRUPTIONS_MAX = 8;
const PAUSE_MS = 200;

/** Streams an object without a total time limit. If the connection breaks, it resumes with a range request. */
export async function download(bucket: Bucket, key: string, start = 0): Promise<AsyncIterable<Uint8Array>> {
  const first = await get(bucket, key, start > 0 ? { Range: `bytes=${start}-` } : {});
  // A service that ignores ranges sends the whole object.
  return sliced(bytesOf(bucket, key, first), start - startOf(first));
}

const startOf = ({ ContentRange = "" }: GetObjectCommandOutput): number =>
  Number(/^bytes (\d+)-/.exec(ContentRange)?.[1] ?? 0);

/**
 * Requests an object. Ceph responds with 403 for a missing one if the credentials may list only a prefix, so a listing
 * decides whether that status means 404.
 */
async function get(bucket: Bucket, Key: string, range: { Range?: string } = {}): Promise<GetObjectCommandOutput> {
  try {
    return await bucket.send(new GetObjectCommand({ Bucket: bucket.name, Key, ...range }));
  } catch (error) {
    if (!(error instanceof BucketFailure && error.status === 403 && error.serviceCode === "AccessDenied")) throw error;
    if ((await isListed(bucket, Key)) !== false) throw error;
    throw new BucketFailure(`the object does not exist (bucket "${bucket.name}")`, 404, error.cause);
  }
}

/** Returns whether a listing shows an object, or undefined if the credentials or the service do not allow one. */
export async function isListed(bucket: Bucket, key: string): Promise<boolean | undefined> {
  try {
    const { Contents } = await bucket.send(new ListObjectsV2Command({ Bucket: bucket.name, Prefix: key, MaxKeys: 1 }));
    return Contents?.[0]?.Key === key;
  } catch (error) {
    if (![401, 403, 405, 501].includes((error as BucketFailure).status ?? 0)) throw error;
    return undefined;
  }
}

/** Reads the last bytes of an object. Some services reject a range that is longer than the object, or ignore ranges. */
export async function downloadEnd(bucket: Bucket, Key: string, bytes: number): Promise<Uint8Array> {
  const { Body: body } = await get(bucket, Key, { Range: `bytes=-${bytes}` }).catch((error: unknown) => {
    if (error instanceof BucketFailure && error.status === 416) return get(bucket, Key);
    throw error;
  });
  const received = await buffer(body as AsyncIterable<Uint8Array>).catch((error: unknown) => {
    throw locationError(cannotRead(bucket, Key), error);
  });
  return received.subarray(-bytes);
}

export const cannotRead = (bucket: Bucket, key: string): string => `Cannot read "s3://${bucket.name}/${key}"`;

/**
 * The body of a response to GetObject.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED`
 */
export async function* bytesOf(bucket: Bucket, key: string, first: GetObjectCommandOutput): AsyncGenerator<Uint8Array> {
  try {
    yield* resumed(bucket, key, first);
  } catch (error) {
    throw locationError(cannotRead(bucket, key), error);
  }
}

async function* resumed(bucket: Bucket, Key: string, first: GetObjectCommandOutput): AsyncGenerator<Uint8Array> {
  const { ContentLength: length = Infinity, ETag } = first;
  let { Body: body } = first;
  const start = startOf(first);
  let at = start;
  for (let interruptions = 0; ; interruptions += 1) {
    try {
      for await (const chunk of body as AsyncIterable<Uint8Array>) {
        at += chunk.length;
        interruptions = 0;
        yield chunk;
      }
      return;
    } catch (error) {
      if (at >= start + length) return;
      if (interruptions === INTERRUPTIONS_MAX) throw error;
    }
    await sleep(withJitter(backoffMs(interruptions, PAUSE_MS)));
    // `IfMatch` prevents resuming from an object that has replaced this one.
    const rest = { Range: `bytes=${at}-`, ...(ETag === undefined ? {} : { IfMatch: ETag }) };
    const next = await bucket.send(new GetObjectCommand({ Bucket: bucket.name, Key, ...rest }));
    if (next.ContentRange?.startsWith(`bytes ${at}-`) !== true)
      throw new Error(
        `the connection broke after ${at} bytes, and the service does not support resuming with a range request`,
      );
    body = next.Body;
  }
}

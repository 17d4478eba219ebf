import { createHash } from "node:crypto";
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import type { Bucket, Timeouts } from "./bucket.ts";
import type { Condition, GuardedObject } from "./conditional.ts";
import { BucketFailure } from "./failure.ts";

/** S3 allows 10,000 parts, which at this size is enough for the largest store. */
const PART_BYTES = 16 << 20;
const CONTENT_TYPE = "application/octet-stream";
/** Some services take minutes to assemble the parts, and send nothing in that time. */
const COMPLETION: Timeouts = { silenceMs: 900_000, retryMs: 900_000 };
/** An upload of this age was abandoned, because none takes that long. */
const ABANDONED_MS = 86_400_000;
/** Matches a folder that is named after a cluster id, and so holds only that cluster's backups. */
const CLUSTER_FOLDER = /^(?:.*\/)?[0-9a-f]{16}\//;
/** The statuses of a missing permission, of an upload that has just ended, and of an unsupported operation. */
const REFUSALS = [400, 403, 404, 405, 501];

export interface UploadOptions {
  /** Timeouts for an object that fits into one request. */
  readonly small: Timeouts | undefined;
  /** If undefined, the upload overwrites any existing object. */
  readonly existing: GuardedObject | undefined;
}

/** Uploads an object atomically: it becomes visible only when it is complete. */
export async function upload(
  bucket: Bucket,
  key: string,
  bytes: AsyncIterable<Uint8Array>,
  { small, existing }: UploadOptions,
): Promise<void> {
  // An early check avoids an upload that would be rejected on completion.
  await existing?.check();
  const parts = partsOf(bytes);
  const first = await parts.next();
  if (first.done === true) return;
  const content = { Bucket: bucket.name, Key: key, ContentType: CONTENT_TYPE };
  if (first.value.length === PART_BYTES) return uploadParts(bucket, key, first.value, parts, existing);
  const put = (condition: Condition): Promise<unknown> =>
    bucket.send(new PutObjectCommand({ ...content, ...withChecksum(first.value), ...condition }), small);
  await (existing?.write(put) ?? put({}));
}

async function uploadParts(
  bucket: Bucket,
  key: string,
  first: Uint8Array<ArrayBuffer>,
  rest: AsyncIterable<Uint8Array<ArrayBuffer>>,
  existing: GuardedObject | undefined,
): Promise<void> {
  const object = { Bucket: bucket.name, Key: key };
  await abortAbandoned(bucket, key);
  const { UploadId } = await bucket.send(new CreateMultipartUploadCommand({ ...object, ContentType: CONTENT_TYPE }));
  const id = { ...object, UploadId };
  const sent: CompletedPart[] = [];
  let bytes = 0;
  const send = async (part: Uint8Array<ArrayBuffer>): Promise<void> => {
    const PartNumber = sent.length + 1;
    const { ETag } = await bucket.send(new UploadPartCommand({ ...id, PartNumber, ...withChecksum(part) }));
    sent.push({ PartNumber, ETag });
    bytes += part.length;
  };
  try {
    await send(first);
    for await (const part of rest) await send(part);
    const finish = (condition: Condition): Promise<void> => {
      const command = new CompleteMultipartUploadCommand({ ...id, MultipartUpload: { Parts: sent }, ...condition });
      return complete(bucket, command, bytes, existing);
    };
    await (existing?.write(finish) ?? finish({}));
  } catch (error) {
    // The parts of an unfinished upload are billed until it is aborted.
    await bucket.send(new AbortMultipartUploadCommand(id)).catch(() => undefined);
    throw error;
  }
}

async function complete(
  bucket: Bucket,
  command: CompleteMultipartUploadCommand,
  bytes: number,
  existing: GuardedObject | undefined,
): Promise<void> {
  try {
    await bucket.send(command, COMPLETION);
  } catch (error) {
    // If the response was lost, the retry finds the upload gone or the key taken, although the upload succeeded.
    if (!(error instanceof BucketFailure && error.isRetried && [404, 412].includes(error.status ?? 0))) throw error;
    // Another cluster's backup may have the same size.
    if ((await existing?.check())?.denial !== undefined) throw error;
    const { Bucket, Key } = command.input;
    const { ContentLength } = await bucket.send(new HeadObjectCommand({ Bucket, Key }));
    if (ContentLength !== bytes) throw error;
  }
}

/** Aborts every unfinished upload below a prefix. It does nothing if the credentials or the service do not allow that. */
export async function abortUploads(bucket: Bucket, Prefix: string): Promise<void> {
  const unlessRefused = (error: unknown): undefined => {
    if (!(error instanceof BucketFailure && REFUSALS.includes(error.status ?? 0))) throw error;
  };
  let markers = {};
  for (;;) {
    const list = new ListMultipartUploadsCommand({ Bucket: bucket.name, Prefix, ...markers });
    const page = await bucket.send(list).catch(unlessRefused);
    for (const { Key, UploadId } of page?.Uploads ?? [])
      await bucket.send(new AbortMultipartUploadCommand({ Bucket: bucket.name, Key, UploadId })).catch(unlessRefused);
    if (page?.IsTruncated !== true) return;
    markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
  }
}

/** Aborts uploads left by killed processes, either of this object or in a folder that holds only backups. */
async function abortAbandoned(bucket: Bucket, key: string): Promise<void> {
  const Prefix = CLUSTER_FOLDER.exec(key)?.[0] ?? key;
  try {
    const { Uploads = [] } = await bucket.send(new ListMultipartUploadsCommand({ Bucket: bucket.name, Prefix }));
    for (const { Key = "", UploadId, Initiated } of Uploads) {
      if (Prefix === key && Key !== key) continue;
      if (Initiated === undefined || Initiated.getTime() > Date.now() - ABANDONED_MS) continue;
      await bucket.send(new AbortMultipartUploadCommand({ Bucket: bucket.name, Key, UploadId }));
    }
  } catch {
    // This is best effort: the credentials may lack the permission, or the service the feature.
  }
}

/** Adds an MD5 checksum, which every service supports and buckets with Object Lock require. */
function withChecksum(bytes: Uint8Array): { readonly Body: Uint8Array; readonly ContentMD5: string } {
  return { Body: bytes, ContentMD5: createHash("md5").update(bytes).digest("base64") };
}

/**
 * Splits the bytes into at least one part of `PART_BYTES`; the last may be shorter. The first buffer grows on demand,
 * because allocating a full part for each small object causes frequent full garbage collections.
 */
async function* partsOf(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  let part = new Uint8Array(0);
  let filled = 0;
  let count = 0;
  for await (const chunk of bytes) {
    for (let from = 0; from < chunk.length;) {
      const taken = chunk.subarray(from, from + PART_BYTES - filled);
      const needed = filled + taken.length;
      if (needed > part.length) part = Buffer.concat([part], Math.min(PART_BYTES, 2 * needed));
      part.set(taken, filled);
      filled += taken.length;
      from += taken.length;
      if (filled < PART_BYTES) continue;
      yield part;
      count += 1;
      part = new Uint8Array(PART_BYTES);
      filled = 0;
    }
  }
  if (filled > 0 || count === 0) yield part.subarray(0, filled);
}

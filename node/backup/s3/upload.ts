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

/** A bucket takes 10 000 parts: enough for the largest store. */
const PART_BYTES = 16 << 20;
const CONTENT_TYPE = "application/octet-stream";
/** To put the parts together takes some services minutes, in which they say nothing. */
const COMPLETION: Timeouts = { silenceMs: 900_000, retryMs: 900_000 };
/** No upload takes so long: who began it has ended. */
const ABANDONED_MS = 86_400_000;
/** A folder that only backups of one cluster are in: it has the cluster's id. */
const CLUSTER_FOLDER = /^(?:.*\/)?[0-9a-f]{16}\//;

export interface UploadOptions {
  /** Timeouts for an object that fits into one request. */
  readonly small: Timeouts | undefined;
  /** Undefined replaces whatever has the key. */
  readonly existing: GuardedObject | undefined;
}

/** Writes an object that appears once all of it is there. */
export async function upload(
  bucket: Bucket,
  key: string,
  bytes: AsyncIterable<Uint8Array>,
  { small, existing }: UploadOptions,
): Promise<void> {
  // An early check spares an upload that would be rejected at its end.
  await existing?.check();
  const parts = partsOf(bytes);
  const first = await parts.next();
  if (first.done === true) return;
  const content = { Bucket: bucket.name, Key: key, ContentType: CONTENT_TYPE };
  if (first.value.length === PART_BYTES) return uploadParts(bucket, key, first.value, parts, existing);
  const put = (condition: Condition): Promise<unknown> =>
    bucket.send(new PutObjectCommand({ ...content, ...checked(first.value), ...condition }), small);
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
  await endAbandoned(bucket, key);
  const { UploadId } = await bucket.send(new CreateMultipartUploadCommand({ ...object, ContentType: CONTENT_TYPE }));
  const id = { ...object, UploadId };
  const sent: CompletedPart[] = [];
  let bytes = 0;
  const send = async (part: Uint8Array<ArrayBuffer>): Promise<void> => {
    const PartNumber = sent.length + 1;
    const { ETag } = await bucket.send(new UploadPartCommand({ ...id, PartNumber, ...checked(part) }));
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
    // What stays of an upload that nobody ends costs money.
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
    // A retry after a lost response finds that the upload is gone, or that the key is taken: the upload became the object.
    if (!(error instanceof BucketFailure && error.isRetried && [404, 412].includes(error.status ?? 0))) throw error;
    // Another cluster's backup may have the same size.
    if ((await existing?.check())?.denial !== undefined) throw error;
    const { Bucket, Key } = command.input;
    const { ContentLength } = await bucket.send(new HeadObjectCommand({ Bucket, Key }));
    if (ContentLength !== bytes) throw error;
  }
}

/** Ends uploads that a process left when it was killed: of this very object, or in a folder that has nothing but backups. */
async function endAbandoned(bucket: Bucket, key: string): Promise<void> {
  const Prefix = CLUSTER_FOLDER.exec(key)?.[0] ?? key;
  try {
    const { Uploads = [] } = await bucket.send(new ListMultipartUploadsCommand({ Bucket: bucket.name, Prefix }));
    for (const { Key = "", UploadId, Initiated } of Uploads) {
      if (Prefix === key && Key !== key) continue;
      if (Initiated === undefined || Initiated.getTime() > Date.now() - ABANDONED_MS) continue;
      await bucket.send(new AbortMultipartUploadCommand({ Bucket: bucket.name, Key, UploadId }));
    }
  } catch {
    // Not every key may list them, and not every service can.
  }
}

/** With the checksum that every service knows, and that buckets with Object Lock ask for. */
function checked(bytes: Uint8Array): { readonly Body: Uint8Array; readonly ContentMD5: string } {
  return { Body: bytes, ContentMD5: createHash("md5").update(bytes).digest("base64") };
}

/**
 * The same bytes in pieces of `PART_BYTES`; the last one is shorter, and there is at least one. The first buffer grows
 * on demand, because allocating a whole part for each small object causes frequent full garbage collections.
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

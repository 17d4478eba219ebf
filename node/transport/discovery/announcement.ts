import { createHmac, timingSafeEqual } from "node:crypto";
import type { PeerSecret } from "../credentials.ts";

/** A replica's statement of where it listens. It is only a hint: trust comes from the TLS connection that follows. */
export interface Announcement {
  /** Random for each process, so that a replica recognizes its own announcements. */
  readonly sender: string;
  readonly url: string;
  /** The sender's clock, in Unix milliseconds. */
  readonly sentAt: number;
  /** Whether the sender has just started, and asks the others to announce themselves now. */
  readonly asks: boolean;
}

const MAGIC = Buffer.from("concord1");
const KEY_ID_BYTES = 16;
const SIGNATURE_BYTES = 32;
const SEAL_BYTES = KEY_ID_BYTES + SIGNATURE_BYTES;
const SEALS_AT = MAGIC.length + 1;
const DATAGRAM_BYTES_MAX = 1200;

/**
 * Returns a datagram: a magic word, the number of secrets, each one's ID and HMAC-SHA256, and the JSON that they sign.
 * The HMAC also covers the cluster token, which keeps clusters with the same secret apart.
 */
export function sealAnnouncement(announcement: Announcement, { keys }: PeerSecret, token: string): Buffer {
  const body = Buffer.from(JSON.stringify(announcement));
  const seals = keys.flatMap((key) => [Buffer.from(key.id), sign(key.announcements, token, body)]);
  return Buffer.concat([MAGIC, Buffer.of(keys.length), ...seals, body]);
}

/** Returns `foreign` for an announcement with other secrets or another token, and undefined for any other datagram. */
export function openAnnouncement(
  datagram: Buffer,
  { keys }: PeerSecret,
  token: string,
): Announcement | "foreign" | undefined {
  const bodyAt = SEALS_AT + (datagram[MAGIC.length] ?? 0) * SEAL_BYTES;
  if (datagram.length <= bodyAt || datagram.length > DATAGRAM_BYTES_MAX) return undefined;
  if (MAGIC.compare(datagram, 0, MAGIC.length) !== 0) return undefined;
  const body = datagram.subarray(bodyAt);
  for (let at = SEALS_AT; at < bodyAt; at += SEAL_BYTES) {
    const id = datagram.toString("latin1", at, at + KEY_ID_BYTES);
    const key = keys.find((each) => each.id === id);
    if (key === undefined) continue;
    // Only the first known key is tried, so a datagram costs at most one HMAC.
    if (!timingSafeEqual(datagram.subarray(at + KEY_ID_BYTES, at + SEAL_BYTES), sign(key.announcements, token, body)))
      break;
    // A valid signature means that `sealAnnouncement` wrote the body.
    return JSON.parse(body.toString()) as Announcement;
  }
  return "foreign";
}

function sign(key: Uint8Array, token: string, body: Uint8Array): Buffer {
  return createHmac("sha256", key).update(JSON.stringify(token)).update(body).digest();
}

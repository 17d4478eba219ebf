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
const BODY_AT = MAGIC.length + KEY_ID_BYTES + SIGNATURE_BYTES;
const DATAGRAM_BYTES_MAX = 1200;

/**
 * Returns one datagram for each secret: a magic word, the key's ID, an HMAC-SHA256 and the JSON that it signs. The HMAC
 * also covers the cluster token, which keeps clusters with the same secret apart.
 */
export function sealAnnouncement(announcement: Announcement, { keys }: PeerSecret, token: string): Buffer[] {
  const body = Buffer.from(JSON.stringify(announcement));
  return keys.map((key) => Buffer.concat([MAGIC, Buffer.from(key.id), sign(key.announcements, token, body), body]));
}

/** Returns `foreign` for an announcement with another secret or token, and undefined for any other datagram. */
export function openAnnouncement(
  datagram: Buffer,
  { keys }: PeerSecret,
  token: string,
): Announcement | "foreign" | undefined {
  if (datagram.length <= BODY_AT || datagram.length > DATAGRAM_BYTES_MAX) return undefined;
  if (MAGIC.compare(datagram, 0, MAGIC.length) !== 0) return undefined;
  const id = datagram.toString("latin1", MAGIC.length, MAGIC.length + KEY_ID_BYTES);
  const key = keys.find((each) => each.id === id);
  if (key === undefined) return "foreign";
  const body = datagram.subarray(BODY_AT);
  const signature = datagram.subarray(BODY_AT - SIGNATURE_BYTES, BODY_AT);
  // A valid signature means that `sealAnnouncement` wrote the body.
  return timingSafeEqual(signature, sign(key.announcements, token, body))
    ? (JSON.parse(body.toString()) as Announcement)
    : "foreign";
}

function sign(key: Uint8Array, token: string, body: Uint8Array): Buffer {
  return createHmac("sha256", key).update(JSON.stringify(token)).update(body).digest();
}

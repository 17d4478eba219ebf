import { hkdfSync, scrypt } from "node:crypto";
import { invalidConfiguration } from "../../common/errors.ts";
import type { PeerSecret, SecretKeys } from "../transport/credentials.ts";

/**
 * A recorded handshake lets an attacker test guesses offline, so each guess costs 16 MiB and about 50 ms. Replicas share
 * nothing but the secret, so the salt is fixed. All of these values are part of the peer protocol.
 */
const SCRYPT = { N: 16_384, r: 8, p: 1 };
const SALT = "concord cluster secret 1";

const ADVISED_LENGTH_MIN = 16;
const ADVICE = 'Generate one with "openssl rand -base64 32"';

/**
 * Derives the keys of one secret, or of two during a change. Surrounding white space is ignored, so that a file with a
 * final newline and an environment variable give the same keys.
 *
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for an empty secret, or for more than two.
 */
export async function deriveClusterSecret(secrets: string | readonly string[]): Promise<PeerSecret> {
  const texts = trimmed(secrets);
  if (texts.length === 0 || texts.includes("")) throw invalidConfiguration(`The cluster secret is empty. ${ADVICE}`);
  if (texts.length > 2)
    throw invalidConfiguration(`There are ${texts.length} cluster secrets, expected one, or two during a change`);
  return { keys: await Promise.all(texts.map(deriveKeys)) };
}

/** Returns a sentence to log if a secret is short enough to be guessed. */
export function secretWarning(secrets: string | readonly string[]): string | undefined {
  if (trimmed(secrets).every((text) => text.length >= ADVISED_LENGTH_MIN)) return undefined;
  return `The cluster secret has fewer than ${ADVISED_LENGTH_MIN} characters, so it could be guessed from recorded traffic. ${ADVICE}`;
}

function trimmed(secrets: string | readonly string[]): string[] {
  return [secrets].flat().map((text) => text.trim());
}

async function deriveKeys(text: string): Promise<SecretKeys> {
  const master = await new Promise<Buffer>((resolve, reject) => {
    scrypt(text, SALT, 32, SCRYPT, (error, key) => (error === null ? resolve(key) : reject(error)));
  });
  const expand = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync("sha256", master, "", purpose, bytes));
  return {
    id: expand("id", 8).toString("hex"),
    connections: expand("connections", 32),
    announcements: expand("announcements", 32),
  };
}

/** Where `concord issuer` gets keys from. Members call nobody, so no provider can slow them down or lock them out. */
import { Type } from "typebox";
import { Check } from "typebox/value";
import { ConcordError } from "../contract/errors.ts";
import { Jwk } from "../contract/issuers.ts";
import { parseJson } from "../text/json-text.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

const KeySet = Type.Object({ keys: Type.Array(Jwk) });
const Discovery = Type.Object({ issuer: Type.String(), jwks_uri: Type.String() });

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` */
export function keysIn(document: unknown, source: string): Jwk[] {
  if (Check(KeySet, document)) return document.keys;
  throw invalid(`${source} is no JSON Web Key Set, expected {"keys": [{"kty": …}]}`);
}

/** By OpenID Connect Discovery 1.0, section 4. @throws ConcordError */
export async function discoverKeys(url: string, timeoutMs: number): Promise<Jwk[]> {
  const address = `${url.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const found = await download(address, timeoutMs);
  if (!Check(Discovery, found)) throw invalid(`${address} lacks issuer or jwks_uri`);
  if (found.issuer !== url)
    throw invalid(`The provider calls itself ${JSON.stringify(found.issuer)}, and --url must be exactly the same`);
  return keysIn(await download(found.jwks_uri, timeoutMs), JSON.stringify(found.jwks_uri));
}

async function download(address: string, timeoutMs: number): Promise<unknown> {
  const url = URL.parse(address);
  if (url === null || !(url.protocol === "https:" || (url.protocol === "http:" && LOOPBACK.test(url.hostname))))
    throw invalid(
      `Keys are fetched only over https://, not from ${JSON.stringify(address)}. Give them with --keys-file`,
    );
  try {
    // A redirect could lead away from TLS.
    const answer = await fetch(url, { redirect: "error", signal: AbortSignal.timeout(timeoutMs) });
    const text = await textOf(answer);
    if (!answer.ok) throw new Error(`status ${answer.status}`);
    return parseJson(text, "The answer", "CONCORD_INVALID_ARGUMENT");
  } catch (error) {
    const { message } = ((error as Error).cause ?? error) as Error;
    throw new ConcordError("CONCORD_ISSUER_UNREACHABLE", `${url.href} cannot be read: ${message}`);
  }
}

async function textOf({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > DOCUMENT_BYTES_MAX) throw new Error(`it has more than ${DOCUMENT_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return new TextDecoder().decode(Buffer.concat(chunks));
}

function invalid(message: string): ConcordError {
  return new ConcordError("CONCORD_INVALID_ARGUMENT", message);
}

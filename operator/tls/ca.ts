import { createPublicKey, randomBytes, webcrypto, type X509Certificate } from "node:crypto";
import { keyMatchesCertificate, parseCertificate, readPair, splitBundle } from "../../node/certificates/certificate.ts";
import { BACKDATE_MS, createCa, type KeyPair, signer, roundedToSecond } from "../../node/certificates/pki.ts";
import { x509Library } from "../../node/certificates/x509-library.ts";
import type { CaChange } from "../plan/actions.ts";
import { TerminalError } from "../runtime/errors.ts";

const DAY_SECONDS = 86_400;
const SERIAL_BYTES = 16;

/** Values of the Secret of an authority, as `IssueCaAction` describes them. */
export type CaData = Readonly<Record<string, string>>;

/** An authority in a Secret of somebody else, with those above it in `ca.crt`. */
export interface GivenPair extends CaData {
  readonly "tls.crt": string;
  readonly "tls.key": string;
}

/**
 * Carries out one change of an authority.
 *
 * @param present - what its Secret holds; empty for a new one
 * @param given - undefined: the pair is made here
 */
export async function changeCa(
  request: CaRequest & { readonly change: CaChange },
  present: CaData,
  given: GivenPair | undefined,
): Promise<CaData> {
  const {
    "tls.crt": certificate = "",
    "tls.key": privateKey = "",
    "ca.crt": trust = "",
    "issuer.crt": roots = "",
  } = present;
  const givenRoots = given === undefined ? "" : bundle(...splitBundle(given["ca.crt"] ?? ""));
  const make = async (): Promise<KeyPair> =>
    given === undefined ? issueCa(request) : { certificate: given["tls.crt"], privateKey: given["tls.key"] };
  const whole = async (pair: KeyPair): Promise<CaData> => ({
    ...{ "ca.crt": await anchorOf(pair, request), "tls.crt": pair.certificate, "tls.key": pair.privateKey },
    ...issuer(givenRoots),
  });
  switch (request.change) {
    case "create":
      return whole(await make());
    case "renew":
      return whole(given === undefined ? await renewCa({ certificate, privateKey }, request) : await make());
    case "introduce": {
      const next = await make();
      return {
        ...present,
        "ca.crt": bundle(...splitBundle(trust), ...splitBundle(await anchorOf(next, request))),
        ...issuer(bundle(...splitBundle(roots), ...splitBundle(givenRoots))),
        ...{ "next.crt": next.certificate, "next.key": next.privateKey },
      };
    }
    case "promote":
      return {
        ...{ "ca.crt": trust, ...issuer(roots) },
        ...{ "tls.crt": present["next.crt"] ?? "", "tls.key": present["next.key"] ?? "" },
      };
    case "retire":
      return whole({ certificate, privateKey });
  }
}

/**
 * What members trust. An authority below another one is trusted by itself, as a root with its key and name: else all that the
 * other one ever signed would be let in.
 */
async function anchorOf(pair: KeyPair, request: CaRequest): Promise<string> {
  return isRoot(pair.certificate) ? pair.certificate : (await renewCa(pair, request)).certificate;
}

const issuer = (roots: string): CaData => (roots === "" ? {} : { "issuer.crt": roots });

export function isRoot(pem: string): boolean {
  const { subject, issuer: signedBy } = parseCertificate(pem);
  return subject === signedBy;
}

/** Each certificate once. */
export const bundle = (...certificates: readonly string[]): string => [...new Set(certificates)].join("");

export interface CaRequest {
  readonly commonName: string;
  readonly durationSeconds: number;
  /** Unix milliseconds. @default the present */
  readonly nowMs?: number;
}

/** A new certificate authority with a new key. */
export function issueCa(request: CaRequest): Promise<KeyPair> {
  return createCa({
    commonName: request.commonName,
    days: request.durationSeconds / DAY_SECONDS,
    now: new Date(request.nowMs ?? Date.now()),
  });
}

/**
 * A self-signed certificate for the key and the name of an authority. Whatever the key has signed is valid under it, and who
 * trusts only the old certificate still trusts what is signed from now on.
 *
 * @throws TerminalError when the pair does not belong together
 */
export async function renewCa(previous: KeyPair, request: CaRequest): Promise<KeyPair> {
  if (!keyMatchesCertificate(previous.certificate, previous.privateKey)) {
    throw new TerminalError("Cannot renew the CA: its private key does not match its certificate");
  }
  const pair = readPair(
    { content: previous.certificate, name: "The certificate authority" },
    { content: previous.privateKey, name: "The key of the certificate authority" },
  );
  const { signingAlgorithm, signingKey: privateKey } = await signer(
    pair.privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
  );
  const spki = createPublicKey(pair.privateKey).export({ type: "spki", format: "der" });
  const publicKey = await webcrypto.subtle.importKey("spki", spki, signingAlgorithm, true, ["verify"]);
  const library = x509Library();
  const nowMs = request.nowMs ?? Date.now();
  const old = new library.X509Certificate((pair.chain[0] as X509Certificate).raw);
  // What it signed says whose key it was: another id for the same key, and OpenSSL finds no issuer any more.
  const keyId = old.getExtension(library.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await library.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: randomSerial(),
      // The name is part of what leaves were signed under, so it stays even when the request says otherwise.
      name: old.subjectName,
      notBefore: roundedToSecond(nowMs - BACKDATE_MS),
      notAfter: roundedToSecond(nowMs + request.durationSeconds * 1000),
      signingAlgorithm,
      keys: { privateKey, publicKey },
      extensions: [
        new library.BasicConstraintsExtension(true, 0, true),
        new library.KeyUsagesExtension(library.KeyUsageFlags.keyCertSign | library.KeyUsageFlags.cRLSign, true),
        keyId === undefined
          ? await library.SubjectKeyIdentifierExtension.create(publicKey, false, webcrypto)
          : new library.SubjectKeyIdentifierExtension(keyId),
      ],
    },
    webcrypto,
  );
  return { certificate: `${certificate.toString("pem").trimEnd()}\n`, privateKey: previous.privateKey };
}

/** 126 random bits behind a bit that is set: positive and of constant length. */
function randomSerial(): string {
  const bytes = randomBytes(SERIAL_BYTES);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString("hex");
}

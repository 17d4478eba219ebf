import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { isIP } from "node:net";
import { createSelfSigned } from "../../common/certificates/pki.ts";
import type { TlsLogger } from "./tls.ts";

const DAYS_PER_YEAR = 365;

export interface SelfSignedOptions {
  readonly certificateFile: string;
  readonly privateKeyFile: string;
  /** DNS names and IP addresses for the certificate. */
  readonly hosts: readonly string[];
  readonly years: number;
}

/**
 * Creates the certificate for `--auto-tls` unless it exists. As in etcd, it is kept, so that clients can trust the file
 * itself.
 */
export async function keepSelfSigned(options: SelfSignedOptions, logger: TlsLogger): Promise<void> {
  const { certificateFile, privateKeyFile, hosts, years } = options;
  if (existsSync(certificateFile) && existsSync(privateKeyFile)) return;
  const pair = await createSelfSigned({
    commonName: "concord",
    days: years * DAYS_PER_YEAR,
    dnsNames: hosts.filter((host) => isIP(host) === 0),
    ipAddresses: hosts.filter((host) => isIP(host) !== 0),
    usages: ["serverAuth", "clientAuth"],
  });
  mkdirSync(dirname(certificateFile), { recursive: true, mode: 0o700 });
  // Write the key first, so that a reader that sees the certificate finds both.
  writeFileSync(privateKeyFile, pair.privateKey, { mode: 0o600 });
  writeFileSync(certificateFile, pair.certificate);
  logger.warn("Generated a self-signed certificate: connections are encrypted, but not authenticated", {
    event: "tls.self_signed",
    certificateFile,
  });
}

import { readFileSync } from "node:fs";
import { looksLikePem, type PemSource } from "../../common/certificates/pem.ts";
import { ConcordError } from "../../common/errors.ts";

/**
 * Reads a file without parsing it.
 *
 * @throws ConcordError `CONCORD_USAGE`
 */
export function readPemFile(path: string | undefined): PemSource | undefined {
  if (path === undefined) return undefined;
  if (looksLikePem(path))
    throw new ConcordError("CONCORD_USAGE", "A flag contains the contents of a PEM file, expected its path");
  try {
    return { content: readFileSync(path), name: `The file "${path}"`, code: "CONCORD_USAGE" };
  } catch (cause) {
    throw new ConcordError("CONCORD_USAGE", `Cannot read the file "${path}"`, { cause });
  }
}

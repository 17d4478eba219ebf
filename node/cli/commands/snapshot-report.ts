import { ConcordError } from "../../../common/errors.ts";

export const REPORT_OPTION = [
  "--report <path>",
  "also write the result to this file as JSON, such as a pod's termination message",
] as const;

export async function writeReport(path: string, result: object): Promise<void> {
  const { writeFile } = await import("node:fs/promises");
  await writeFile(path, JSON.stringify(result)).catch((cause: unknown) => {
    throw new ConcordError("CONCORD_FILE_FAILED", `Cannot write the report "${path}": ${String(cause)}`, { cause });
  });
}

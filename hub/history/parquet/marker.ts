import type { ColumnSource } from "hyparquet-writer";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { ERASED, messagesFolder } from "./layout.ts";

let content: Promise<Uint8Array> | undefined;

/**
 * Writes the file that marks a person as erased. Only its name matters, so the empty markers of 0.2.0 are valid too.
 */
export async function writeErasureMarker(folder: Folder, personId: string): Promise<void> {
  const path = messagesFolder(personId) + ERASED;
  // On a full disk, fall back to an empty file. The erasure matters more than other tools that read the folder.
  await writeBytes(folder, path, await (content ??= encode())).catch((error: unknown) => {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code !== "ENOSPC") throw error;
    return writeBytes(folder, path, new Uint8Array());
  });
}

/**
 * Encodes a Parquet file without rows. An engine may take the schema of the whole folder from it, so it has the columns
 * of both encrypted and plain files.
 */
async function encode(): Promise<Uint8Array> {
  const [{ parquetWriteBuffer }, { contentColumns, publicColumns, schemaOf }] = await Promise.all([
    import("hyparquet-writer"),
    import("./columns.ts"),
  ]);
  const columnData: ColumnSource[] = [
    ...publicColumns([]),
    ...contentColumns([]),
    { name: "encrypted", type: "BYTE_ARRAY", data: [] },
    { name: "origin", type: "STRING", data: [] },
  ];
  const untyped = columnData.map(({ name, data }) => ({ name, data }));
  return new Uint8Array(parquetWriteBuffer({ columnData: untyped, schema: schemaOf(columnData) }));
}

import { CodecError } from "../codec/bytes.ts";
import { LogStreamDecoder } from "../codec/log-stream.ts";
import type { Entry } from "../raft/types.ts";
import type { Stored } from "./archive.ts";
import { unpacked } from "./packing.ts";
import type { Folder } from "./location.ts";
import { unreadable } from "./snapshot-file.ts";

/**
 * The entries of a segment, as they are read.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED`, which names the segment, when it cannot be read or is not what its name says
 */
export async function* segmentEntries(folder: Folder, segment: Stored): AsyncGenerator<readonly Entry[]> {
  const location = folder.place(segment.name);
  const decoder = new LogStreamDecoder();
  try {
    for await (const chunk of unpacked(location)) {
      const records = decoder.push(chunk);
      // Before the first entry: a reader that has come to its target does not read to the end.
      const { clusterId, after } = decoder.header ?? segment;
      if (clusterId !== segment.clusterId || after !== segment.after)
        throw new CodecError(`It starts after entry ${after} of cluster ${clusterId}`);
      for (const record of records) if (record.type === "entries") yield record.entries;
    }
    const { index, revision } = decoder.finish();
    if (index !== segment.index || revision !== segment.revision)
      throw new CodecError(`It ends at entry ${index} and revision ${revision}`);
  } catch (error) {
    throw unreadable(location.name, error);
  }
}

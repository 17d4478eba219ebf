import { toBase64 } from "../../../client/store/base64.ts";
import type { Row } from "../../../client/store/row.ts";
import { me } from "../../cluster/account.ts";
import { LOCAL } from "../../cluster/load.ts";
import { store } from "../../cluster/session.ts";
import { textOf } from "../../text/bytes.ts";
import { readableRanges } from "../../cluster/readable.ts";

const ROWS_A_PAGE = 1000;

export interface Export {
  /** Of the file: a txn as `concord txn` reads it, with one put on each line. */
  readonly parts: readonly string[];
  readonly keys: number;
  readonly revision: number;
}

/** All keys below the prefix that the user may read, as they were at one revision. */
export async function exportOf(prefix: Uint8Array, signal: AbortSignal, tell: (keys: number) => void): Promise<Export> {
  const parts = ['{"success": ['];
  let [keys, revision] = [0, 0];
  for (const range of readableRanges(me.peek(), prefix)) {
    let cursor: string | undefined;
    do {
      // With a filter, even an empty one, a member also ends a page that has too many bytes.
      const page = await store().page(range, { ...LOCAL, where: {}, limit: ROWS_A_PAGE, revision, cursor, signal });
      parts.push(page.rows.map((row, at) => `${keys + at === 0 ? "" : ","}\n${putOf(row)}`).join(""));
      keys += page.rows.length;
      ({ cursor, revision } = page);
      tell(keys);
    } while (cursor !== undefined);
  }
  return { parts: [...parts, "\n]}\n"], keys, revision };
}

function putOf({ keyBytes, value, contentType }: Row): string {
  return JSON.stringify({ put: { ...field("key", keyBytes), ...field("value", value), contentType } });
}

function field(name: string, bytes: Uint8Array): Record<string, string> {
  const text = textOf(bytes);
  return text === undefined ? { [name]: toBase64(bytes) } : { [`${name}Text`]: text };
}

import { HttpConnection } from "../client/http-connection.ts";
import { queryOf, restCall } from "../client/rest-call.ts";
import { blameOlderMember } from "../client/session/rest-older-member.ts";
import { ConcordError } from "../../common/errors.ts";
import type { ClusterStatus } from "../contract/cluster/status.ts";
import { LIST_LIMIT_MAX } from "../contract/rest-limits.ts";
import { atAnyEndpoint, type ClientOptions, memberOptions } from "./context.ts";

/**
 * Reads every page of a REST list from one member.
 *
 * @param query - its values are already percent-encoded
 */
export function readAllPages<Item>(
  options: ClientOptions,
  path: string,
  query: Readonly<Record<string, string>> = {},
): Promise<Item[]> {
  const read = async (connection: HttpConnection): Promise<Item[]> => {
    const items: Item[] = [];
    let cursor: string | undefined;
    try {
      do {
        const url = path + queryOf({ ...query, limit: LIST_LIMIT_MAX, cursor });
        const page: { readonly items: Item[]; readonly cursor?: string } = await restCall(connection, "GET", url);
        items.push(...page.items);
        cursor = page.cursor;
      } while (cursor !== undefined);
      return items;
    } catch (error) {
      throw ConcordError.is(error) ? blameOlderMember(error, connection.url) : error;
    }
  };
  return atAnyEndpoint(options, () => Promise.resolve(HttpConnection), read);
}

/** Returns the status that one member gathers from all others, or undefined if it has none for this caller. */
export async function readClusterStatus(url: string, options: ClientOptions): Promise<ClusterStatus | undefined> {
  const connection = new HttpConnection(url, memberOptions(options, url));
  try {
    return await restCall<ClusterStatus>(connection, "GET", "/api/v1/cluster");
  } catch (error) {
    if (ConcordError.is(error)) return undefined;
    throw error;
  } finally {
    await connection.close();
  }
}

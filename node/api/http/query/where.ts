import { isUtf8 } from "node:buffer";
import { Type } from "typebox";
import type { QueryParameter } from "../endpoint.ts";
import { badRequest, type Exchange } from "../exchange.ts";

/** Of a body that is only read to see whether it holds a filter. */
const STRAY_BODY_BYTES_MAX = 64 * 1024;

/** @param effect - what the filter does at this endpoint */
export function whereParameter(effect: string): QueryParameter<string> {
  return {
    description: `${effect}. A JSON object such as \`{"/env":"prod"}\`, percent-encoded; \`+\` stands for a space`,
    schema: Type.String({ minLength: 2, contentMediaType: "application/json", examples: ['{"/env":"prod"}'] }),
    plusIsSpace: true,
    read(name, bytes) {
      // To the services an empty text means every row, and a script sends one when its variable is not set.
      if (bytes.length === 0) throw badRequest(`${name} is empty, expected a JSON object such as {"/env":"prod"}`);
      return utf8Of(name, bytes);
    },
  };
}

export function utf8Of(name: string, bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString("utf8");
  throw badRequest(`${name} is not valid UTF-8`);
}

/** For writes that take no body: curl puts `--data-urlencode where=…` there unless it is given `-G`. */
export async function refuseWhereInBody(exchange: Exchange): Promise<void> {
  const { "content-length": length = "0", "transfer-encoding": chunked } = exchange.request.headers;
  if (length === "0" && chunked === undefined) return;
  if ((await exchange.body(STRAY_BODY_BYTES_MAX)).includes("where"))
    throw badRequest("The body contains a where, expected it in the address: ?where=…");
}

/** Like etcd, the gateway ignores the query of an address. */
export function refuseWhereAtGateway({ request: { url = "" } }: Exchange): void {
  if (/[?&]where=/.test(url)) throw badRequest("etcd's API has no where; use the REST API under /api/v1/");
}

/** For writes whose only condition is their `where`. */
export function refuseConditionHeaders({ request: { headers } }: Exchange): void {
  if (headers["if-match"] === undefined && headers["if-none-match"] === undefined) return;
  throw badRequest(
    'This request takes neither If-Match nor If-None-Match; test the revision in where: {"modRevision":4}',
  );
}

import { FIELD_NAME, type Fields, ProtocolError } from "./response-parser.ts";

const FIELD_VALUE = /^[\t -~\x80-\xff]*$/;
/** These would change how the server reads the connection. */
const RESERVED = new Set(["transfer-encoding", "keep-alive", "upgrade", "expect"]);

/**
 * Encodes the start of an HTTP/1.1 request. Each character stands for one byte.
 *
 * @param path - as `URL` encodes it
 * @throws ProtocolError
 */
export function requestHead(method: string, path: string, headers: Fields, bodyBytes: number): string {
  if (!FIELD_NAME.test(method)) throw new ProtocolError("its method is invalid");
  let head = `${method} ${path} HTTP/1.1\r\n`;
  for (const name of Object.keys(headers)) {
    const value = headers[name];
    if (value === undefined || name === "content-length") continue;
    if (RESERVED.has(name)) throw new ProtocolError(`it sets the header ${name}`);
    if (!FIELD_NAME.test(name) || !FIELD_VALUE.test(value))
      throw new ProtocolError("a header has a line break or another invalid character");
    head += `${name}: ${value}\r\n`;
  }
  const hasLength = bodyBytes > 0 || (method !== "GET" && method !== "DELETE");
  return hasLength ? `${head}content-length: ${bodyBytes}\r\n\r\n` : `${head}\r\n`;
}

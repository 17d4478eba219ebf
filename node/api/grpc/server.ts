import type { Client } from "../../service/load/load.ts";
import type { ConnectionInfo } from "../../service/principal.ts";
import type { HeaderText } from "../http2/headers.ts";
import type { Stream } from "../http2/stream.ts";
import { StreamCall, UnaryCall, type CallOptions } from "./call.ts";
import { parseTimeout, statusHeaders } from "./headers.ts";
import type { Method } from "./method.ts";
import { STATUS, type GrpcStatus } from "./status.ts";
import { Traffic } from "./traffic.ts";

const HEADER_BYTES_MAX = 16 * 1024;
const PATH_CHARACTERS_MAX = 128;

/** Dispatches gRPC calls, each of which is one HTTP/2 stream, to their methods. */
export class GrpcServer {
  /** Traffic counters for each method. */
  readonly traffic: readonly Traffic[];
  /** By path: `/package.Service/Method`. */
  readonly #methods: ReadonlyMap<string, { readonly method: Method; readonly traffic: Traffic }>;
  readonly #options: CallOptions;

  constructor(methods: ReadonlyMap<string, Method>, options: CallOptions) {
    this.#methods = new Map([...methods].map(([path, method]) => [path, { method, traffic: new Traffic(method) }]));
    this.traffic = [...this.#methods.values()].map(({ traffic }) => traffic);
    this.#options = options;
  }

  begin(stream: Stream, headers: HeaderText, connection: ConnectionInfo, client: Client): void {
    const path = headers[":path"] ?? "";
    const known = this.#methods.get(path);
    if (known === undefined) {
      const details = `The server does not implement the method ${path.slice(0, PATH_CHARACTERS_MAX)}`;
      this.#reject(stream, headers, undefined, { code: STATUS.unimplemented, details });
      return;
    }
    const { method, traffic } = known;
    if (stream.headerBytes > HEADER_BYTES_MAX) {
      const details = `The metadata has ${stream.headerBytes} bytes; send at most ${HEADER_BYTES_MAX}`;
      this.#reject(stream, headers, method, { code: STATUS.resourceExhausted, details });
      return;
    }
    const timeoutMs = parseTimeout(headers["grpc-timeout"]);
    if (timeoutMs === undefined) {
      const details = `Invalid grpc-timeout value "${headers["grpc-timeout"]}"`;
      this.#reject(stream, headers, method, { code: STATUS.internal, details });
      return;
    }
    const incoming = { stream, headers, connection, client, timeoutMs, traffic };
    if (method.type === "unary") new UnaryCall(method, incoming, this.#options);
    else new StreamCall(method, incoming, this.#options);
  }

  #reject(stream: Stream, headers: HeaderText, method: Method | undefined, status: GrpcStatus): void {
    const request = this.#options.begin(method, headers);
    stream.respond(statusHeaders(status), true);
    request.end(status.code);
  }
}

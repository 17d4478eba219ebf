import { type ChannelCredentials, Client, credentials, Metadata } from "@grpc/grpc-js";
import type { ClientReadableStream, ServiceError } from "@grpc/grpc-js";
import { loadSync, type MethodDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { packagePath } from "../../../common/package.ts";

// A client made as a user would make it, from the .proto files. It shares no code with the hub's own conversion.

export type Fields = Record<string, unknown>;

const FILES = ["hub/api/hub.proto", "node/api/etcd/health.proto", "hub/api/grpc/reflection.proto"];
const SERVICES = ["concord.hub.v1.Hub", "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection"];
const loaded = loadSync(FILES.map(packagePath), { longs: Number, enums: String });
export const HUB_METHODS = Object.keys(loaded["concord.hub.v1.Hub"] as ServiceDefinition);
const METHODS = new Map(SERVICES.flatMap((name) => Object.entries(loaded[name] as ServiceDefinition)));
export const methodOf = (name: string) => METHODS.get(name) as MethodDefinition<Fields, Fields>;

export function value(json: unknown): Fields {
  if (json === null) return { nullValue: "NULL_VALUE" };
  if (Array.isArray(json)) return { listValue: { values: json.map(value) } };
  if (typeof json === "object") return { structValue: struct(json) };
  return typeof json === "boolean" ? { boolValue: json } : { [`${typeof json}Value`]: json };
}

export const struct = (json: object) => ({
  fields: Object.fromEntries(Object.entries(json).map(([key, item]) => [key, value(item)])),
});

/** Converts each array whose field is a `ListValue`, as protobuf's JSON mapping does. */
function withLists(method: string, request: Fields): Fields {
  const { field } = methodOf(method).requestType.type as { field: { name: string; typeName: string }[] };
  const lists = field.filter(({ name, typeName }) => typeName.endsWith("ListValue") && name in request);
  return { ...request, ...Object.fromEntries(lists.map(({ name }) => [name, value(request[name])["listValue"]])) };
}

/** Replaces each `Value` and `Struct` in a response with its JSON. */
function plain(message: unknown): unknown {
  if (Array.isArray(message)) return message.map(plain);
  if (typeof message !== "object" || message === null || Buffer.isBuffer(message)) return message;
  const entries = Object.entries(message as Fields);
  const [kind = "", inner] = entries[0] ?? [];
  if (kind === "nullValue") return null;
  if (kind === "listValue") return plain((inner as Fields)["values"] ?? []);
  if (kind === "fields" || kind.endsWith("Value")) return plain(inner);
  return Object.fromEntries(entries.map(([key, item]) => [key, plain(item)]));
}

export interface Outcome {
  readonly status: number;
  readonly details: string;
  /** The trailer `concord-code`. */
  readonly code: unknown;
  /** The response's headers and trailers. */
  readonly metadata: Fields;
  readonly messages: Fields[];
}

export function grpcClient(address: string | undefined, token: string, security?: ChannelCredentials) {
  const settings = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_http_proxy": 0, "grpc.enable_retries": 0 };
  const names = security && { "grpc.ssl_target_name_override": "localhost" };
  const client = new Client(address ?? "", security ?? credentials.createInsecure(), { ...settings, ...names });

  /** Starts any method as a stream in both directions, which is the same on the wire. */
  function open(name: string, headers: Record<string, string> = {}, path = methodOf(name).path) {
    const { requestSerialize, responseDeserialize } = methodOf(name);
    const metadata = Metadata.fromHttp2Headers({ authorization: `Bearer ${token}`, ...headers });
    const serialize = (request: Fields | Buffer) =>
      Buffer.isBuffer(request) ? request : requestSerialize(withLists(name, request));
    const deserialize = (bytes: Buffer) => plain(responseDeserialize(bytes)) as Fields;
    const stream = client.makeBidiStreamRequest(path, serialize, deserialize, metadata);
    const received: Fields = {};
    const started = new Promise((resolve) => stream.on("metadata", (each: Metadata) => resolve(each.getMap())));
    void started.then((map) => Object.assign(received, map));
    const ended = new Promise<ServiceError>((resolve) => stream.on("error", () => undefined).on("status", resolve));
    const messages: Fields[] = [];
    /** Reads the responses into `messages` until the call ends. */
    async function outcome(): Promise<Outcome> {
      (stream as ClientReadableStream<Fields>).on("data", (message: Fields) => messages.push(message));
      const { code: status, details, metadata: trailers } = await ended;
      await new Promise(setImmediate);
      const all = { ...received, ...trailers.getMap() };
      return { status, details, code: all["concord-code"], metadata: all, messages };
    }
    return { stream, started, messages, outcome };
  }

  function call(name: string, requests: Fields | Buffer | Fields[] = {}, headers: Record<string, string> = {}) {
    const { stream, outcome } = open(name, headers);
    for (const request of Array.isArray(requests) ? requests : [requests]) stream.write(request);
    stream.end();
    return outcome();
  }

  /** Returns the only response of a call that must succeed. */
  async function ok(...parameters: Parameters<typeof call>): Promise<Fields> {
    const { status, details, messages } = await call(...parameters);
    if (status !== 0 || messages.length !== 1) throw new Error(`${parameters[0]} ended with ${status}: ${details}`);
    return messages[0] as Fields;
  }

  /** Starts `Follow`, and reads its events as they come. */
  async function follow(request: Fields, headers: Record<string, string> = {}) {
    const { stream, started, messages, outcome } = open("Follow", headers);
    stream.end(request);
    const ended = outcome();
    return { stream, ended, events: messages, headers: await Promise.race([started, ended]) };
  }

  return { open, call, ok, follow, [Symbol.dispose]: () => client.close() };
}
export type GrpcClient = ReturnType<typeof grpcClient>;

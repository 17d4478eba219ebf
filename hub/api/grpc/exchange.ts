import { invalidArgument } from "../../../common/errors.ts";
import type { Following } from "../../history/model/backend.ts";
import { tooLarge } from "../../history/model/input.ts";
import { LIMITS } from "../../history/model/limits.ts";
import { ignore } from "../../../common/concurrency.ts";
import type { FileInfo } from "../../history/model/schema.ts";
import { inSlices } from "../../load/time-slices.ts";
import type { Admission } from "../access/access.ts";
import { checkHeaders, demandOf, handle, rowsOf } from "../dispatch.ts";
import { dropData, expiryOf, TICKS } from "../followers.ts";
import { splitRows } from "../json.ts";
import type { Observation } from "../observability/events.ts";
import type { Overload } from "../../load/overload.ts";
import { problemOf } from "../problem.ts";
import { type CommonExchange, JSON_TYPE, type ProtectedRoute, type Services, statusOf } from "../route.ts";
import { ROUTES } from "../routes.ts";
import { callerKey } from "../access/caller.ts";
import { CONNECTION_BYTES } from "../../load/connections.ts";
import { type Shares, SMALL_BYTES, type Usage } from "../shares.ts";
import type { Json } from "./codec.ts";
import { CANCELLED, type Stream } from "./stream.ts";

// Adapts a gRPC call to the route that serves the same operation over HTTP.

/** The size of one part of a download. Clients accept messages of 4 MiB unless they are configured for more. */
const CHUNK_BYTES = 256 * 1024;
/** Rows are converted on the event loop. Arrow is passed on as it is. */
export const ROWS_BYTES_MAX = 16 * 2 ** 20;

const ROUTES_BY_METHOD = Map.groupBy(
  ROUTES.filter((route) => route.permission !== "public"),
  ({ id, grpcMethod }) => grpcMethod ?? id.replace(/^./, (first) => first.toUpperCase()),
);

/** Returns the route of a method. If two share it, this is the one with `{person}`, unless the request has no person. */
export function routeOf(method: string, request?: Json): ProtectedRoute {
  const routes = ROUTES_BY_METHOD.get(method) ?? [];
  const hasPerson = request === undefined || "person" in request;
  return (routes.find(({ path }) => path.includes("{person}") === hasPerson) ?? routes[0]) as ProtectedRoute;
}

export interface GrpcContext {
  readonly services: Services;
  readonly overload: Overload;
  readonly shares: Shares;
  readonly tickMs: number;
  readonly stalledMs: number;
}

/** Runs the route of a call. Logs and metrics get the HTTP status that REST would have sent. */
export async function dispatch(stream: Stream, context: GrpcContext): Promise<void> {
  const { name, parent } = stream.method;
  const route = routeOf(name);
  const observation = context.services.observer.begin({ method: "POST", headers: stream.headers }, true);
  observation.route = { id: route.id, path: `/${parent?.fullName.slice(1)}/${name}`, isStream: route.isStream };
  stream.metadata.set("X-Request-Id", observation.requestId);
  try {
    const exchange = new GrpcExchange(stream, observation, context);
    await exchange.run(route);
    observation.end(statusOf(route));
  } catch (error) {
    context.services.delivery.refusals.noteFailure(route.neededBy, error);
    observation.end(problemOf(error, "").status, error);
    throw error;
  }
}

class GrpcExchange implements CommonExchange {
  readonly observation: Observation;
  readonly #stream: Stream;
  readonly #context: GrpcContext;
  #first: Json = {};
  /** The result of a SQL query, whose handler sends it instead of returning it. */
  #result: { readonly json: string } | { readonly arrow: unknown } | undefined;

  constructor(stream: Stream, observation: Observation, context: GrpcContext) {
    this.observation = observation;
    this.#stream = stream;
    this.#context = context;
  }

  async run(method: ProtectedRoute): Promise<void> {
    const stream = this.#stream;
    const { services, overload } = this.#context;
    const { access } = services;
    const { headers, connection, usage } = stream;
    const { remoteAddress } = connection;
    overload.admit(method.priority);
    // The permission depends on the request, but a client without a valid token must not make the hub buffer one.
    const caller = await access.authenticate(headers["authorization"], demandOf(method, {}, remoteAddress));
    usage.identify(callerKey(caller));
    usage.shares.connections.assign(connection, usage.caller);
    const first = await this.#readFirst(method);
    const route = routeOf(stream.method.name, first);
    this.observation.route = { ...this.observation.route, id: route.id };
    const { names, query, body } = split(route, first, route !== method);
    if (route.body === "bytes") this.#first = first;
    const admission = await access.admit(headers["authorization"], demandOf(route, names, remoteAddress));
    checkHeaders(route, headers, this);
    stream.signal.throwIfAborted();
    const result = await handle(route, { ...services, exchange: this, admission, names, query, body }, usage);
    if (route.isStream) return this.#follow(result as Following, admission);
    if (stream.method.responseStream === true) return;
    if (result !== undefined) this.observation.rows += rowsOf(result);
    const sent = this.#result;
    await this.#write(
      result ?? (sent && "json" in sent ? await inSlices(usage.caller, splitRows(sent.json)) : sent) ?? {},
    );
  }

  get usage(): Usage {
    return this.#stream.usage;
  }

  get signal(): AbortSignal {
    return this.#stream.signal;
  }

  header(name: string): string | undefined {
    return this.#stream.headers[name.toLowerCase()];
  }

  setHeader(name: string, value: string): void {
    this.#stream.metadata.set(name, value);
  }

  accepts(...types: string[]): string | false {
    return types.find((type) => type === this.header("Accept")) ?? false;
  }

  body(bytesMax: number): AsyncIterable<Buffer> {
    return this.#stream.usage.upload(this.#parts(bytesMax));
  }

  async *#parts(bytesMax: number): AsyncGenerator<Buffer> {
    const expected = this.#first["bytes"] as number | undefined;
    let bytes = 0;
    for (let message: Json | undefined = this.#first; message !== undefined; message = await this.#read()) {
      const { data = Buffer.alloc(0), ...fields } = message as { data?: Buffer };
      const [changed] = Object.entries(fields).find(([name, value]) => value !== this.#first[name]) ?? [];
      if (changed !== undefined)
        throw invalidArgument(`${changed} changed during the upload. Set it in the first message`);
      if (Math.max((bytes += data.length), expected ?? 0) > bytesMax)
        throw tooLarge(`The file is larger than ${bytesMax / 2 ** 20} MiB. Split it`);
      yield data;
    }
    if (expected === undefined) await this.#stream.confirmEnd();
    else if (bytes !== expected) throw invalidArgument(`The upload has ${bytes} bytes, not ${expected}. Send it again`);
  }

  send(body: string | Uint8Array, type: string): void {
    if (type === JSON_TYPE && body.length > ROWS_BYTES_MAX)
      throw tooLarge(
        `The result is larger than ${ROWS_BYTES_MAX / 2 ** 20} MiB. Select less data, or use Arrow or REST`,
      );
    this.#result = type === JSON_TYPE ? { json: Buffer.from(body).toString() } : { arrow: body };
  }

  async download(content: AsyncIterable<Uint8Array>, file: Pick<FileInfo, "name">): Promise<void> {
    await this.#stream.usage.download(file, this.signal);
    let description: object | undefined = file;
    for await (const chunk of content)
      for (let at = 0; at < chunk.length; at += CHUNK_BYTES, description = undefined)
        await this.#write({ ...description, data: chunk.subarray(at, at + CHUNK_BYTES) });
    if (description !== undefined) await this.#write(description);
  }

  async #follow(following: Following, admission: Admission): Promise<void> {
    const { services, tickMs } = this.#context;
    const stream = this.#stream;
    const events = following[Symbol.asyncIterator]();
    const stop = (): void => void events.return?.().catch(ignore);
    using _subscription = { [Symbol.dispose]: stop };
    stream.signal.addEventListener("abort", stop);
    const changed = (await following.started) as number | undefined;
    stream.signal.throwIfAborted();
    if (changed !== undefined) this.setHeader("Concord-Changed", String(changed));
    stream.respond();
    stream.usage.identify(stream.usage.caller, CONNECTION_BYTES.follower);
    stream.isFollower = true;
    stream.stalledMs = TICKS.blocked * tickMs;
    const checkExpiry = (): void => {
      const expired = expiryOf(admission);
      if (expired !== undefined) stream.abort(expired);
    };
    const recheck = (): void => void services.access.recheck(admission).catch((error: unknown) => stream.abort(error));
    using _expiries = setInterval(checkExpiry, tickMs);
    using _rechecks = setInterval(recheck, TICKS.recheck * tickMs);
    for (let next = await events.next(); next.done !== true; next = await events.next()) {
      checkExpiry();
      const event = next.value;
      await this.#write(event, admission.person === undefined ? undefined : () => dropData(event));
      this.observation.rows += 1;
    }
    // Cancelling is how a client ends a subscription, so it is not a failure.
    if (stream.signal.reason !== CANCELLED) stream.signal.throwIfAborted();
  }

  async #readFirst(route: ProtectedRoute): Promise<Json> {
    const stream = this.#stream;
    const message = await stream.receive(LIMITS.requestBytes);
    if (message === undefined) throw invalidArgument("The call has no request message. Send one");
    this.observation.bytes += message.length;
    if (stream.method.requestStream !== true && (await stream.receive(LIMITS.requestBytes)) !== undefined)
      throw invalidArgument("The call has more than one request message. Send one");
    // A large request is decoded only after admission. A small one is decoded first, since `wholeTurns` raises its
    // cost.
    const small = message.length <= SMALL_BYTES ? await stream.decode(message) : undefined;
    await stream.usage.start(route, small?.["wholeTurns"] !== undefined || small === undefined);
    return small ?? stream.decode(message);
  }

  async #read(): Promise<Json | undefined> {
    const keptBytes = (this.#first["data"] as Buffer | undefined)?.length;
    const message = await this.#stream.receive(LIMITS.requestBytes, keptBytes);
    this.observation.bytes += message?.length ?? 0;
    return message && this.#stream.decode(message);
  }

  async #write(json: unknown, onEncoded?: () => void): Promise<void> {
    const bytes = await this.#stream.write(json, onEncoded);
    this.observation.bytes += bytes;
  }
}

/**
 * Divides the fields of a request among the path, the query and the body of its route.
 *
 * @param lacksPerson - whether the method has another route for requests that name a person
 */
function split(
  route: ProtectedRoute,
  request: Json,
  lacksPerson: boolean,
): { names: Record<string, string>; query: Json; body: Json } {
  const inPath = [...route.path.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => name);
  const missing = inPath.find((name) => typeof request[name] !== "string" || request[name] === "");
  if (missing !== undefined) throw invalidArgument(`${missing} is empty. Set it in the request`);
  const names: Record<string, string> = {};
  const query: Json = {};
  const body: [string, unknown][] = [];
  for (const [name, value] of Object.entries(request)) {
    if (inPath.includes(name)) names[name] = value as string;
    else if (Object.hasOwn(route.query?.properties ?? {}, name)) query[name] = value;
    else if (lacksPerson) throw invalidArgument(`${name} needs a person. Set person, or remove ${name}`);
    // Several methods share a request message, so it can have a field that this route lacks.
    else if (route.body === undefined) throw invalidArgument(`${name} is not a field of this method. Remove it`);
    else body.push([route.grpcFields?.[name] ?? name, value]);
  }
  return { names, query, body: Object.fromEntries(body) };
}

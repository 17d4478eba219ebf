import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { createServer as createSecureServer } from "node:tls";
import { logVerbosity, Server, ServerCredentials, ServerInterceptingCall, setLogVerbosity } from "@grpc/grpc-js";
import type { Method } from "protobufjs";
import { ConcordError } from "../../../common/errors.ts";
import { callerSlice } from "../../load/time-slices.ts";
import { overloaded } from "../../load/overload.ts";
import { ignore } from "../../../common/concurrency.ts";
import { listen, type Listener, type ListenOptions } from "../listen.ts";
import { dispatch, type GrpcContext } from "./exchange.ts";
import { reflect, ROOT } from "./reflection.ts";
import { Stream } from "./stream.ts";

const HUB = "concord.hub.v1.Hub";
const REFLECTION = "grpc.reflection.v1.ServerReflection";
const HEALTH = { serving: 1, unknown: 3 } as const;
const SETTINGS = {
  // Pings find clients that have vanished, and keep the connection of a quiet follower open.
  "grpc.keepalive_time_ms": 30_000,
  "grpc.max_connection_idle_ms": 300_000,
  "grpc.enable_channelz": 0,
};

type Handler = (stream: Stream) => Promise<void>;

/** Serves the routes as `concord.hub.v1.Hub`. Health checks and reflection need no token. */
export function serveGrpc(options: ListenOptions, context: GrpcContext): Promise<Listener> {
  const methods = new Map<string, [Method, Handler]>();
  const running = new Map<Stream, Promise<void>>();
  let stopped: ConcordError | undefined;
  const run = async (stream: Stream, handle: Handler): Promise<void> => {
    if (stopped !== undefined) stream.abort(stopped);
    try {
      if (!stream.usage.multiplex()) throw overloaded("too many calls are open");
      await callerSlice(stream.headers["authorization"] ?? "");
      await handle(stream);
      stream.end();
    } catch (error) {
      stream.fail(error);
    }
    stream.usage.handled();
    void stream.closed.then(() => stream.usage.close());
  };
  // The library would print metadata that it cannot parse, which can be a token.
  setLogVerbosity(logVerbosity.NONE);
  const server = new Server({
    ...SETTINGS,
    // This takes over each call, because the library's handlers read ahead, before the caller is authenticated.
    interceptors: [
      ({ path }, call) => {
        const [method, handle] = methods.get(path) as [Method, Handler];
        const start = (): void => {
          const stream = new Stream(method, call, context.stalledMs, context.shares);
          running.set(
            stream,
            run(stream, handle).finally(() => running.delete(stream)),
          );
        };
        return new ServerInterceptingCall(call, { start });
      },
    ],
  });
  const add = (service: string, handle: Handler, name = service): void => {
    for (const method of ROOT.lookupService(service).methodsArray) {
      methods.set(`/${name}/${method.name}`, [method, handle]);
      server.register(`/${name}/${method.name}`, ignore, unchanged, unchanged, "bidi");
    }
  };
  add(HUB, (stream) => dispatch(stream, context));
  add("grpc.health.v1.Health", health);
  add(REFLECTION, reflection);
  add(REFLECTION, reflection, REFLECTION.replace("v1", "v1alpha"));

  // With its own listener, this port has the same TLS settings and certificate reloading as that of HTTP.
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const accept = (socket: Socket): void => injector.injectConnection(socket);
  const listener = options.tls ? createSecureServer({ ALPNProtocols: ["h2"] }, accept) : createServer(accept);
  return listen(listener, options, "--listen-grpc", context.shares.connections, async () => {
    stopped = new ConcordError("CONCORD_STOPPED", "The hub is shutting down. Retry later");
    for (const stream of running.keys()) if (isEndless(stream.method)) stream.abort(stopped);
    // Its callback comes too early. Each connection closes by itself once its last response has been sent.
    server.tryShutdown(ignore);
    await new Promise((resolve) => listener.close(resolve));
    await Promise.all(running.values());
  });
}

const unchanged = (bytes: Buffer): Buffer => bytes;
const isEndless = ({ name }: Method): boolean => ["Follow", "Watch", "ServerReflectionInfo"].includes(name);

/** Like `/readyz`, it reports that the hub accepts requests. A stop ends `Watch` with UNAVAILABLE. */
async function health(stream: Stream): Promise<void> {
  const { service = HUB } = (await stream.read()) ?? {};
  const isWatch = stream.method.responseStream === true;
  if (service !== HUB && !isWatch) throw new ConcordError("CONCORD_NOT_FOUND", `Unknown service. Check ${HUB}`);
  await stream.write({ status: service === HUB ? HEALTH.serving : HEALTH.unknown });
  if (!isWatch) return;
  if (!stream.signal.aborted) await once(stream.signal, "abort");
  throw stream.signal.reason;
}

async function reflection(stream: Stream): Promise<void> {
  for (let request = await stream.read(); request; request = await stream.read()) await stream.write(reflect(request));
}

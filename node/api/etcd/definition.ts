import protobuf from "protobufjs/light.js";
import { type ServiceDefinition, serviceDefinition } from "./method-definition.ts";
import rpc from "./rpc.json" with { type: "json" };

const PACKAGE_OF = {
  KV: "etcdserverpb",
  Watch: "etcdserverpb",
  Lease: "etcdserverpb",
  Cluster: "etcdserverpb",
  Maintenance: "etcdserverpb",
  Auth: "etcdserverpb",
  Lock: "v3lockpb",
  Election: "v3electionpb",
  Health: "grpc.health.v1",
} as const;

/** The services of the .proto files in this directory, by unqualified name. */
export type EtcdServices = Readonly<Record<keyof typeof PACKAGE_OF, ServiceDefinition>>;

let loaded: EtcdServices | undefined;

export function loadEtcdServices(): EtcdServices {
  loaded ??= Object.fromEntries(
    Object.entries(PACKAGE_OF).map(([name, from]) => [
      name,
      serviceDefinition(`${from}.${name}`, describeService(`${from}.${name}`), types),
    ]),
  ) as EtcdServices;
  return loaded;
}

function describeService(fullName: string): protobuf.IService {
  let found: protobuf.INamespace | undefined = rpc as object;
  for (const name of fullName.split(".")) found = found?.nested?.[name];
  return found as protobuf.IService;
}

let root: protobuf.Root | undefined;

/** Loads the definitions, which `npm run generate` has parsed in advance to keep startup fast. */
export function types(): protobuf.Root {
  // The library's type for its own JSON format requires comment fields.
  return (root ??= protobuf.Root.fromJSON(rpc as object));
}

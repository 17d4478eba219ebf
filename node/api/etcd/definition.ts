import { type ServiceDefinition, serviceDefinition } from "./method-definition.ts";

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
    Object.entries(PACKAGE_OF).map(([name, from]) => [name, serviceDefinition(`${from}.${name}`)]),
  ) as EtcdServices;
  return loaded;
}

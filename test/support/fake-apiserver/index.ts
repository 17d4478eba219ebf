export { FakeCluster, type FakeClusterOptions, type RunningOperator } from "./cluster.ts";
export { permissionsOf } from "./role.ts";
export { type Fault, type FaultPlan, FakeApiServer, type SeenRequest } from "./server.ts";
export { Rejection, Storage, type StorageEvent } from "./storage.ts";

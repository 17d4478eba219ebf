export { FakeCluster, type RunningOperator } from "./cluster.ts";
export { permissionsOf } from "./role.ts";
export { FakeApiServer } from "./server.ts";

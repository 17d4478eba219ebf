/**
 * The groups of ordinary tests that do not fit into the six minutes of `npm test`. `npm run check` runs them, and so
 * does an argument that names their files. Durability, erasure, permissions and released data do not belong here.
 */
export const LEFT_OUT: readonly string[] = [
  // These need Kafka, Python or Helm.
  "test/**/*{kafka,python,chart}*.test.ts",
  // These are the store's integration tests, except those of permissions and releases.
  "test/integration/*.test.ts",
  "test/integration/!(access|released)/*.test.ts",
  // These run the whole operator against a fake API server.
  "test/operator/*.test.ts",
  "test/model/operator-plan.test.ts",
  // This repeats the library's conformance tests through the client.
  "test/conformance/client.test.ts",
  // These check outside formats and services: S3, the channels' samples, imported chats and gRPC.
  "common/objects/s3/{bucket,location}.test.ts",
  "test/hub/**/{*payloads,import*,account-test,grpc*}.test.ts",
  // These run the scripts that make a release or set up Kubernetes.
  "test/repository/{release,archive,kubernetes-script}.test.ts",
  // These run the hub's command line, SQL engine or chaos scenarios as processes.
  "test/hub/**/{cli,sql,chaos}*.test.ts",
  "test/hub/across/*.test.ts",
  // These install the package, or run the manual's examples.
  "test/**/{package,install,*example,*examples}.test.ts",
];

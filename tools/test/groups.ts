/**
 * The groups of ordinary tests that do not fit into the six minutes of `npm test`. They run with `--mode=all`, as in CI,
 * and when an argument names their files. The rules for durability, erasure and permissions do not belong here.
 */
export const LEFT_OUT: readonly string[] = [
  // These need Kafka, Python or Helm.
  "test/**/*{kafka,python,chart}*.test.ts",
  // These are the store's integration tests, except those of permissions.
  "test/integration/*.test.ts",
  "test/integration/!(access)/*.test.ts",
  // These run the whole operator against a fake API server.
  "test/operator/*.test.ts",
  // These run the hub's command line, SQL engine or chaos scenarios as processes.
  "test/hub/**/{cli,sql,chaos}*.test.ts",
  // These install the package, or run the manual's examples.
  "test/**/{package,install,*example,*examples}.test.ts",
];

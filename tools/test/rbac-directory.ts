import { rmSync } from "node:fs";

/** Takes away what the tests of the operator leave for the one of its rights. */
export const teardown = (): void => {
  rmSync(process.env["CONCORD_TEST_RBAC"] ?? "", { recursive: true, force: true });
};

import { rmSync } from "node:fs";

/** Removes the requests that the operator's tests record for `operator-rbac.test.ts`. */
export const teardown = (): void => {
  rmSync(process.env["CONCORD_TEST_RBAC"] ?? "", { recursive: true, force: true });
};

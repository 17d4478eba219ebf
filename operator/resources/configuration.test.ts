import { expect, test } from "vitest";
import { flagName, isReloadable, SETTING_NAMES } from "../../node/config/schema.ts";
import { configurationText, fixedSettings, RELOADABLE } from "./configuration.ts";

test("the operator and the members agree on which settings are reloadable", () => {
  expect([...RELOADABLE].sort()).toEqual(SETTING_NAMES.filter(isReloadable).map(flagName).sort());
});

test("each setting is either in the file or a flag", () => {
  const extra = [
    { name: "max-txn-ops", value: "512" },
    { name: "max-learners", value: "2" },
  ];
  const spec = { config: { logLevel: "debug" as const, snapshotEntries: 5000, extra } };
  expect(JSON.parse(configurationText(spec))).toEqual({
    "log-level": "debug",
    "max-txn-ops": "512",
    "shutdown-delay-duration": "5s",
  });
  expect(fixedSettings(spec)).toEqual({ "snapshot-count": "5000", "max-learners": "2" });
});

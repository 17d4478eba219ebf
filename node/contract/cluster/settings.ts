import { type Static, Type } from "typebox";

/** The response to `GET /api/v1/cluster/settings`. */

export const SettingValue = Type.Object({
  value: Type.Optional(
    Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Array(Type.String())], {
      description: "As it is in effect; missing for a secret",
    }),
  ),
  from: Type.Enum(["default", "file", "variable", "flag"]),
});
export type SettingValue = Readonly<Static<typeof SettingValue>>;

export const ClusterSetting = Type.Object({
  name: Type.String({ description: "The flag without its dashes" }),
  group: Type.String(),
  description: Type.String(),
  unit: Type.String({ description: "What the value is, as in `--help`: `bytes`, `ms`, `path`, …" }),
  isReloadable: Type.Boolean({ description: "Whether a change of the file takes effect without a restart" }),
  isSecret: Type.Boolean(),
  isPerMember: Type.Boolean({ description: "Whether it is normal that each member has its own value" }),
  differs: Type.Boolean({ description: "Whether members were given different values, and should have the same" }),
  values: Type.Array(Type.Object({ member: Type.String(), ...SettingValue.properties })),
});
export type ClusterSetting = Readonly<Static<typeof ClusterSetting>>;

export const ClusterSettings = Type.Object({
  memberName: Type.String({ description: "Of the member that serves this" }),
  missing: Type.Array(Type.String(), { description: "Names of the members that did not tell their settings" }),
  settings: Type.Array(ClusterSetting),
});
export type ClusterSettings = Readonly<Static<typeof ClusterSettings>>;

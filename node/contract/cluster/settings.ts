import { type Static, Type } from "typebox";

/** The response to `GET /api/v1/cluster/settings`. */

export const SettingValue = Type.Object({
  value: Type.Optional(
    Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Array(Type.String())], {
      description: "The effective value; absent for a secret",
    }),
  ),
  from: Type.Enum(["default", "file", "variable", "flag", "option"]),
});
export type SettingValue = Readonly<Static<typeof SettingValue>>;

export const ClusterSetting = Type.Object({
  name: Type.String({ description: "The flag without its dashes, or an embedded member's option" }),
  group: Type.String(),
  description: Type.String(),
  unit: Type.String({ description: "The kind of value, as in `--help`: `bytes`, `ms`, `path`, …" }),
  isReloadable: Type.Boolean({
    description: "Whether a change in the configuration file takes effect without a restart",
  }),
  isSecret: Type.Boolean(),
  isPerMember: Type.Boolean({ description: "Whether each member is expected to have its own value" }),
  differs: Type.Boolean({ description: "Whether the value differs between members although it should be the same" }),
  values: Type.Array(Type.Object({ member: Type.String(), ...SettingValue.properties })),
});
export type ClusterSetting = Readonly<Static<typeof ClusterSetting>>;

export const ClusterSettings = Type.Object({
  memberName: Type.String({ description: "Name of the responding member" }),
  missing: Type.Array(Type.String(), { description: "Names of the members that did not report their settings" }),
  settings: Type.Array(ClusterSetting),
});
export type ClusterSettings = Readonly<Static<typeof ClusterSettings>>;

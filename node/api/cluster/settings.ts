import { createHash } from "node:crypto";
import type { Configuration } from "../../config/configuration.ts";
import { flagName, isReloadable, SETTING_GROUPS, SETTING_NAMES, settingSchema } from "../../config/schema.ts";
import type { SettingName } from "../../config/schema.ts";
import type { ClusterSetting, SettingValue } from "../../contract/cluster/settings.ts";

/** Settings by the name of their flag or option. */
export type DisplayedSettings = Readonly<Record<string, SettingValue>>;

export type SettingDescription = Omit<ClusterSetting, "values" | "differs">;

/** The settings of a member that has options instead of flags. */
export interface SettingsView {
  readonly descriptions: readonly SettingDescription[];
  readonly values: DisplayedSettings;
  readonly hash: string;
}

/** A collector's URL may contain a password or a key. */
const SECRET: readonly SettingName[] = ["initialClusterToken", "otlpEndpoint"];
/** Per-member settings other than URLs and paths. The bootstrap flags depend on when each member joined. */
const PER_MEMBER: readonly SettingName[] = [
  "name",
  "initialCluster",
  "initialClusterState",
  "distributedTracingInstanceId",
];
const TEXT_LENGTH_MAX = 500;

const isPerMember = (name: SettingName): boolean =>
  PER_MEMBER.includes(name) || ["path", "url,..."].includes(settingSchema(name).placeholder);

/** The settings of this member, without its secrets. */
export function formatSettings(configuration: Configuration): DisplayedSettings {
  const inEffect: Partial<Record<SettingName, unknown>> = configuration;
  return Object.fromEntries(
    SETTING_NAMES.map((name) => {
      const given = configuration.given[name];
      const value = (inEffect[name] ?? given?.value ?? settingSchema(name).default) as Required<SettingValue>["value"];
      return [flagName(name), { from: given?.from ?? "default", ...(SECRET.includes(name) ? {} : { value }) }];
    }),
  );
}

/** Hashes the explicit settings, not the effective ones, because the default quota depends on the machine. */
export function settingsHash({ given }: Configuration): string {
  const shared = SETTING_NAMES.filter((name) => !isPerMember(name) && !SECRET.includes(name));
  const changed = shared
    .map((name) => [name, JSON.stringify(given[name]?.value), JSON.stringify(settingSchema(name).default)])
    .filter(([, value, fallback]) => value !== undefined && value !== fallback);
  return hashOf(changed);
}

export const hashOf = (settings: unknown): string =>
  createHash("sha256").update(JSON.stringify(settings)).digest("hex").slice(0, 16);

/** An error about a configuration file may quote its content. */
export function withoutSecrets(message: string): string {
  const secret = SECRET.map(flagName).find((flag) => message.includes(flag));
  return secret === undefined
    ? message.slice(0, TEXT_LENGTH_MAX)
    : `The setting "${secret}" has a problem; see the member's log for details`;
}

const FLAGS = SETTING_GROUPS.flatMap(({ title: group, properties }) =>
  (Object.keys(properties) as SettingName[]).map((setting): SettingDescription => {
    const { description, placeholder: unit } = settingSchema(setting);
    return {
      name: flagName(setting),
      group,
      description,
      unit,
      isReloadable: isReloadable(setting),
      isSecret: SECRET.includes(setting),
      isPerMember: isPerMember(setting),
    };
  }),
);

/** Lists each setting with its value on every member. */
export function compareSettings(
  members: readonly (readonly [name: string, DisplayedSettings])[],
  descriptions: readonly SettingDescription[] = FLAGS,
): ClusterSetting[] {
  return descriptions.map((setting) => {
    const values = members.flatMap(([member, { [setting.name]: shown }]) => (shown ? [{ member, ...shown }] : []));
    const areEqual = new Set(values.map(({ value }) => JSON.stringify(value))).size < 2;
    const differs = !areEqual && !setting.isPerMember && values.some(({ from }) => from !== "default");
    return { ...setting, values, differs };
  });
}

import type { Command } from "commander";
import type { AccessClient } from "../../client/access-client.ts";
import type { TenantInfo } from "../../contract/access.ts";
import { ConcordError } from "../../../common/errors.ts";
import { sizeText } from "../../contract/health/space.ts";
import { changeAccess, creating, updating, withAdmin } from "../access.ts";
import { addConfirmOptions, confirm, type ConfirmFlags, type Plan } from "../confirm.ts";
import { addClientOptions, type ClientOptions, type CommandIo, parseInteger } from "../context.ts";
import { byteCountOf } from "../flag-units.ts";
import { print, formatText, table } from "../output.ts";

type Limits = TenantInfo["limits"];
type LimitOptions = ClientOptions & Partial<Record<keyof Limits, string>>;

export function registerTenant(program: Command, io: CommandIo): void {
  const tenant = program.command("tenant").description("manage tenants: key prefixes with their own limits and users");

  addLimitFlags(addClientOptions(tenant.command("add <name> <prefix>"), io))
    .description("add a tenant, and a role with the same name that has full access to the prefix")
    .action((name: string, prefix: string, options: LimitOptions) => {
      const request = { prefix, limits: limitsOf(options) };
      return changeAccess(io, options, async (access) => {
        const added = await creating(access.putTenant(name, request, { ifEpoch: 0 }), "CONCORD_TENANT_EXISTS");
        print(io, options.output, added, () => `OK, added the tenant ${name} and the role ${name}\n`);
        if (!prefix.endsWith("/")) io.stderr(prefixWarning(name, prefix));
      });
    });

  addClientOptions(tenant.command("get <name>"), io)
    .description("show a tenant's limits and usage")
    .action(async (name: string, options: ClientOptions) => {
      const found = await withAdmin(options, ({ access }) => access.tenant(name));
      print(io, options.output, found, () => tenantsText([found]));
    });

  addClientOptions(tenant.command("list"), io)
    .description("list all tenants")
    .action(async (options: ClientOptions) => {
      const tenants = await withAdmin(options, ({ access }) => access.tenants());
      print(io, options.output, { tenants }, () => tenantsText(tenants));
    });

  addLimitFlags(addClientOptions(tenant.command("limit <name>"), io))
    .description("change the given limits of a tenant")
    .action((name: string, options: LimitOptions) => limit(io, options, name));

  addConfirmOptions(addClientOptions(tenant.command("delete <name>"), io))
    .description("delete a tenant with its users, roles and tokens; its keys are kept")
    .action((name: string, options: ClientOptions & ConfirmFlags) =>
      changeAccess(io, options, async (access) => {
        if (!(await confirm(io, options, () => deletionPlan(access, name)))) return;
        const text = `OK, deleted the tenant ${name} with its users and roles. Its keys were kept\n`;
        print(io, options.output, await access.deleteTenant(name), () => text);
      }),
    );
}

function prefixWarning(name: string, prefix: string): string {
  const displayed = formatText(prefix);
  return (
    `Warning: the prefix "${displayed}" does not end with a slash, so the tenant also owns keys such as "${displayed}2/x". ` +
    `A prefix cannot be changed. If you meant "${displayed}/", run "concord tenant delete ${name}" and add the tenant again\n`
  );
}

async function deletionPlan(access: AccessClient, name: string): Promise<Plan> {
  const { prefix, usage } = await access.tenant(name);
  const [allUsers, allRoles, allTokens] = await Promise.all([access.users(), access.roles(), access.tokens.list()]);
  const isOwned = (other: string): boolean => other.startsWith(`${name}/`);
  const users = allUsers.map((user) => user.name).filter(isOwned);
  const roles = [name, ...allRoles.map((role) => role.name).filter(isOwned)];
  const tokens = allTokens.filter(({ user }) => isOwned(user));
  return {
    action: `delete the tenant ${name} with its users, roles and tokens`,
    affected: [
      ...users.map((user) => `user ${user}`),
      ...roles.map((role) => `role ${role}`),
      ...tokens.map(({ id, user }) => `token ${id} of ${user}`),
    ],
    undo: `This cannot be undone. Its keys are kept (${usage.keys} under "${formatText(prefix)}"), without limits and without its indexes.`,
    json: { name, users, roles, tokens: tokens.map(({ id }) => id) },
  };
}

function limit(io: CommandIo, options: LimitOptions, name: string): Promise<void> {
  const given = limitsOf(options);
  if (Object.keys(given).length === 0)
    throw new ConcordError(
      "CONCORD_USAGE",
      "Give at least one of --keys, --bytes, --history-bytes and --requests-per-second",
    );
  return changeAccess(io, options, async (access) => {
    const updated = await updating(async () => {
      const { prefix, limits, epoch } = await access.tenant(name);
      return access.putTenant(name, { prefix, limits: { ...limits, ...given } }, { ifEpoch: epoch });
    });
    print(io, options.output, updated, () => tenantsText([updated]));
  });
}

function addLimitFlags(command: Command): Command {
  return command
    .option("--keys <number>", "maximum number of keys under the prefix; 0: no limit")
    .option("--bytes <size>", "maximum size of these keys and their values, such as 1GiB; 0: no limit")
    .option("--history-bytes <size>", "maximum size of their old versions, which compaction frees; 0: no limit")
    .option("--requests-per-second <number>", "combined rate limit for its users, per member; 0: no limit");
}

function limitsOf({ keys, bytes, historyBytes, requestsPerSecond: rate }: LimitOptions): Partial<Limits> {
  return {
    ...(keys === undefined ? {} : { keys: parseInteger("--keys", keys, 0) }),
    ...(bytes === undefined ? {} : { bytes: byteCountOf("--bytes", bytes) }),
    ...(historyBytes === undefined ? {} : { historyBytes: byteCountOf("--history-bytes", historyBytes) }),
    ...(rate === undefined ? {} : { requestsPerSecond: parseInteger("--requests-per-second", rate, 0) }),
  };
}

function tenantsText(tenants: readonly TenantInfo[]): string {
  const share = (used: number, maximum: number, text: (amount: number) => string): string =>
    maximum === 0 ? text(used) : `${text(used)} of ${text(maximum)}`;
  const rows = tenants.map(({ name, prefix, limits, usage }) => [
    name,
    prefix,
    share(usage.keys, limits.keys, String),
    share(usage.bytes, limits.bytes, sizeText),
    limits.requestsPerSecond === 0 ? "-" : String(limits.requestsPerSecond),
    usage.historyBytes === undefined ? "-" : share(usage.historyBytes, limits.historyBytes ?? 0, sizeText),
  ]);
  return table([["NAME", "PREFIX", "KEYS", "SIZE", "REQUESTS/S", "HISTORY"], ...rows]);
}

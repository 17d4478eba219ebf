import type { Command } from "commander";
import type { TenantInfo } from "../../contract/access.ts";
import { ConcordError } from "../../contract/errors.ts";
import { sizeText } from "../../contract/health/space.ts";
import { changeAccess, creating, updating, withAdmin } from "../access.ts";
import { addClientOptions, type ClientOptions, type CommandIo, wholeNumber } from "../context.ts";
import { print, table } from "../output.ts";

type Limits = TenantInfo["limits"];
type LimitOptions = ClientOptions & Partial<Record<keyof Limits, string>>;

/** `concord tenant`. */
export function registerTenant(program: Command, io: CommandIo): void {
  const tenant = program.command("tenant").description("manage tenants: a prefix with limits, and users of its own");

  addLimitFlags(addClientOptions(tenant.command("add <name> <prefix>"), io))
    .description("add a tenant, and a role of its name that allows everything on the prefix")
    .action((name: string, prefix: string, options: LimitOptions) => {
      const request = { prefix, limits: limitsOf(options) };
      return changeAccess(io, options, async (access) => {
        const added = await creating(access.putTenant(name, request, { ifEpoch: 0 }), "CONCORD_TENANT_EXISTS");
        print(io, options.output, added, () => `OK, added the tenant ${name} and the role ${name}\n`);
      });
    });

  addClientOptions(tenant.command("get <name>"), io)
    .description("show a tenant's limits, and what it uses")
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
    .description("change some limits of a tenant; the others stay")
    .action((name: string, options: LimitOptions) => limit(io, options, name));

  addClientOptions(tenant.command("delete <name>"), io)
    .description("delete a tenant with its users, roles and tokens; its keys stay")
    .action((name: string, options: ClientOptions) =>
      changeAccess(io, options, async (access) => {
        const text = `OK, deleted the tenant ${name} with its users and roles. Its keys stay\n`;
        print(io, options.output, await access.deleteTenant(name), () => text);
      }),
    );
}

function limit(io: CommandIo, options: LimitOptions, name: string): Promise<void> {
  const given = limitsOf(options);
  if (Object.keys(given).length === 0)
    throw new ConcordError("CONCORD_USAGE", "Expected --keys, --bytes or --requests-per-second");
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
    .option("--keys <number>", "most keys under the prefix; 0: no limit")
    .option("--bytes <number>", "most bytes of these keys and their values; 0: no limit")
    .option("--requests-per-second <number>", "of all its users together, at each member; 0: no limit");
}

function limitsOf({ keys, bytes, requestsPerSecond: rate }: LimitOptions): Partial<Limits> {
  return {
    ...(keys === undefined ? {} : { keys: wholeNumber("--keys", keys, 0) }),
    ...(bytes === undefined ? {} : { bytes: wholeNumber("--bytes", bytes, 0) }),
    ...(rate === undefined ? {} : { requestsPerSecond: wholeNumber("--requests-per-second", rate, 0) }),
  };
}

function tenantsText(tenants: readonly TenantInfo[]): string {
  const share = (used: number, most: number, text: (amount: number) => string): string =>
    most === 0 ? text(used) : `${text(used)} of ${text(most)}`;
  const rows = tenants.map(({ name, prefix, limits, usage }) => [
    name,
    prefix,
    share(usage.keys, limits.keys, String),
    share(usage.bytes, limits.bytes, sizeText),
    limits.requestsPerSecond === 0 ? "-" : String(limits.requestsPerSecond),
  ]);
  return table([["NAME", "PREFIX", "KEYS", "SIZE", "REQUESTS/S"], ...rows]);
}

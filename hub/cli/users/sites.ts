import type { Command } from "commander";
import { creating } from "../../../node/cli/access.ts";
import type { CommandIo } from "../../../node/cli/context.ts";
import { print, table } from "../../../node/cli/output.ts";
import type { AccessClient } from "../../../node/client/access-client.ts";
import type { UserInfo } from "../../../node/contract/access.ts";
import { usageError } from "../../../common/errors.ts";
import { personKey } from "../../api/access/caller.ts";
import { option, TEXT } from "../options.ts";
import { atStore, prefixOption, requireUnused, storeCommand, type StoreFlags, tenantOfUser } from "./store.ts";

/** Each site has a role of its own, which also tells a site from any other user. */
const roleOf = (name: string): string => `${name}:site`;
const isSite = ({ name, roles }: UserInfo): boolean => roles.includes(roleOf(name));

/** Returns each site with the key prefixes that its role grants, such as `hub/person/web:`. */
async function sitesOf(access: AccessClient): Promise<(UserInfo & { readonly prefixes: string[] })[]> {
  const sites = [];
  for (const user of (await access.users()).filter(isSite)) {
    const { permissions } = await access.role(roleOf(user.name));
    sites.push({ ...user, prefixes: permissions.flatMap(({ keyText }) => keyText ?? []) });
  }
  return sites;
}

const overlaps = (one: string, other: string): boolean => one.startsWith(other) || other.startsWith(one);
const VISITORS = "web:";

/** The commands that manage the users with which websites' servers create their visitors' tokens. */
export function registerSites(hub: Command, io: CommandIo): void {
  const site = hub.command("site").description("manage the tokens of websites that show the chat widget");
  storeCommand(site, "add <name>", "print a token that can read and write the site's visitors, but not erase them")
    .addOption(option("--people <prefix>", `the beginning of the visitors' names (default: ${VISITORS})`, TEXT))
    .addOption(prefixOption())
    .action((name: string, flags: StoreFlags & { readonly people?: string }) =>
      atStore(flags, async (access) => {
        await requireUnused(access, name);
        const tenant = await tenantOfUser(access, name);
        const { people = tenant + VISITORS } = flags;
        if (!people.startsWith(tenant))
          throw usageError(`The site belongs to a tenant. Begin --people with "${tenant}"`);
        const keyText = flags.prefix + personKey(people);
        const others = flags.people === undefined ? await sitesOf(access) : [];
        const other = others.find(({ prefixes }) => prefixes.some((taken) => overlaps(keyText, taken)));
        if (other !== undefined)
          throw usageError(
            `The site ${other.name} also has names that begin with "${people}", so its visitors could read the chats ` +
              `of this one. Pass --people ${name}: for separate visitors, or --people ${people} to share them`,
          );
        await access.putRole(roleOf(name), { permissions: [{ verbs: ["read", "write"], keyText, prefix: true }] });
        const user = { roles: [roleOf(name)], password: null };
        await creating(access.putUser(name, user, { ifEpoch: 0 }), "CONCORD_USER_EXISTS");
        const created = await access.tokens.create({ user: name });
        print(io, flags.output, created, () => `${created.token}\n`);
        if (flags.output === "text")
          io.stderr(`Added the site ${name} for "${people}…". Save its token now: it cannot be shown again\n`);
      }),
    );
  storeCommand(site, "remove <name>", "remove a site, and revoke its token").action((name: string, flags: StoreFlags) =>
    atStore(flags, async (access) => {
      if (!isSite(await access.user(name)))
        throw usageError(`The user "${name}" is not a site. Manage other users with "concord user"`);
      const user = await access.deleteUser(name);
      await access.deleteRole(roleOf(name));
      print(io, flags.output, user, () => `Removed the site ${name}\n`);
    }),
  );
  storeCommand(site, "list", "list the sites").action(async (flags: StoreFlags) => {
    const sites = await atStore(flags, sitesOf);
    print(io, flags.output, { sites }, () => table(sites.map(({ name, prefixes }) => [name, prefixes.join(" ")])));
  });
}

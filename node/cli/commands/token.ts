import { type Command, Option } from "commander";
import type { AccessClient, TokenClient } from "../../client/access-client.ts";
import type { CreatedToken, TokenInfo } from "../../contract/access.ts";
import { changeAccess, commaList, isOrdinaryUser, listCell, withAdmin } from "../access.ts";
import { addClientOptions, type ClientOptions, type CommandIo } from "../context.ts";
import { secondsOf } from "../flag-units.ts";
import { examples, print, table } from "../output.ts";
import { ensurePrefixUser, type PrefixFlags } from "../prefix-user.ts";

interface ExpiryOptions extends ClientOptions {
  readonly expires?: string;
}

interface CreateOptions extends ExpiryOptions, PrefixFlags {
  readonly roles?: string;
  readonly description?: string;
}

export function registerToken(program: Command, io: CommandIo): void {
  const token = program
    .command("token")
    .description("manage API tokens; only your own, unless you have the access capability");

  addClientOptions(token.command("create [user]"), io)
    .description("create a token for a user, or for yourself, and print it once")
    .option("--expires <duration>", "how long it is valid, such as 90d or 12h; default: it never expires")
    .option("--roles <role,...>", "limit the token to these of the user's roles; default: all")
    .option("--description <text>", "purpose of the token")
    .addOption(prefixOption("--read <prefix>", "read"))
    .addOption(prefixOption("--write <prefix>", "read, write and delete"))
    .addHelpText("after", examples("token create web --expires 90d", "token create ci --read flags/ --expires 90d"))
    .action(async (user: string | undefined, options: CreateOptions) => {
      const { roles, description = "" } = options;
      const request = {
        description,
        ...(user === undefined ? {} : { user }),
        ...(roles === undefined ? {} : { roles: commaList(roles) }),
        ...lifetime(options),
      };
      await changeAccess(io, options, async (access) => {
        const scope = await ensurePrefixUser(access, user, options);
        printCreated(io, options, await (await tokensOf(access)).create({ ...request, ...scope }));
      });
    });

  addClientOptions(token.command("list [user]"), io)
    .description("list the tokens of a user, or all, without their secrets")
    .action(async (user: string | undefined, options: ClientOptions) => {
      const tokens = await withAdmin(options, async ({ access }) => (await tokensOf(access)).list(user));
      print(io, options.output, { tokens }, () => tokensText(tokens));
    });

  addClientOptions(token.command("revoke <id>"), io)
    .description("revoke a token immediately")
    .action((id: string, options: ClientOptions) =>
      changeAccess(io, options, async (access) => {
        const revoked = await (await tokensOf(access)).revoke(id);
        print(io, options.output, revoked, () => `OK, revoked the token ${id} of ${revoked.user}\n`);
      }),
    );

  addClientOptions(token.command("rotate <id>"), io)
    .usage("--overlap <duration> [options] <id>")
    .description("create a replacement token, print it once, and expire the old token after the overlap")
    .requiredOption("--overlap <duration>", "how long the old token stays valid at most, such as 1d; 0 revokes it now")
    .option("--expires <duration>", "how long the new token is valid; default: as long as the old one was")
    .action(async (id: string, options: ExpiryOptions & { readonly overlap: string }) => {
      const request = { overlapSeconds: secondsOf("--overlap", options.overlap, 0), ...lifetime(options) };
      await changeAccess(io, options, async (access) => {
        printCreated(io, options, await (await tokensOf(access)).rotate(id, request));
      });
    });
}

function prefixOption(flags: string, verbs: string): Option {
  return new Option(
    flags,
    `add the user, with a role of the same name that may ${verbs} keys under this prefix; repeatable`,
  )
    .argParser((prefix, earlier: readonly string[] | undefined) => [...(earlier ?? []), prefix])
    .conflicts("roles");
}

async function tokensOf(access: AccessClient): Promise<TokenClient> {
  return isOrdinaryUser(await access.me()) ? access.ownTokens : access.tokens;
}

function lifetime({ expires }: ExpiryOptions): { readonly ttlSeconds?: number } {
  return expires === undefined ? {} : { ttlSeconds: secondsOf("--expires", expires, 1) };
}

/** Standard output gets only the token, so that it can be redirected to a file. */
function printCreated(io: CommandIo, { output }: ClientOptions, created: CreatedToken): void {
  const { token, id, user, expiresAt } = created;
  print(io, output, created, () => `${token}\n`);
  const end = expiresAt === undefined ? "never expires" : `expires at ${expiresAt}`;
  if (output === "text") io.stderr(`The token ${id} of ${user} ${end}. Save it now: it cannot be shown again\n`);
}

function tokensText(tokens: readonly TokenInfo[]): string {
  const rows = tokens.map(({ id, user, roles, expiresAt = "never", lastUsedOn = "never", description }) => [
    id,
    user,
    roles === undefined ? "(all)" : listCell(roles),
    Date.parse(expiresAt) <= Date.now() ? `${expiresAt} (expired)` : expiresAt,
    lastUsedOn,
    description,
  ]);
  return table([["ID", "USER", "ROLES", "EXPIRES", "LAST USED", "DESCRIPTION"], ...rows]);
}

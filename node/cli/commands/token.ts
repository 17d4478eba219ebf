import type { Command } from "commander";
import type { AccessClient, TokenClient } from "../../client/access-client.ts";
import type { CreatedToken, TokenInfo } from "../../contract/access.ts";
import { ConcordError } from "../../contract/errors.ts";
import { changeAccess, commaList, isOrdinaryUser, listCell, withAdmin } from "../access.ts";
import { addClientOptions, type ClientOptions, type CommandIo } from "../context.ts";
import { print, table } from "../output.ts";

interface ExpiryOptions extends ClientOptions {
  readonly expires?: string;
}

interface CreateOptions extends ExpiryOptions {
  readonly roles?: string;
  readonly description?: string;
}

/** `concord token`. */
export function registerToken(program: Command, io: CommandIo): void {
  const token = program.command("token").description("manage API tokens; without the capability access, your own");

  addClientOptions(token.command("create [user]"), io)
    .description("create a token for a user, or for yourself, and print it once")
    .option("--expires <duration>", "how long it is valid, like 90d or 12h; default: for ever")
    .option("--roles <role,...>", "only these of the user's roles count; default: all")
    .option("--description <text>", "what it is for")
    .action(async (user: string | undefined, options: CreateOptions) => {
      const { roles, description = "" } = options;
      const request = {
        description,
        ...(user === undefined ? {} : { user }),
        ...(roles === undefined ? {} : { roles: commaList(roles) }),
        ...(await lifetime(options)),
      };
      await changeAccess(io, options, async (access) => {
        printCreated(io, options, await (await tokensOf(access)).create(request));
      });
    });

  addClientOptions(token.command("list [user]"), io)
    .description("list the tokens of a user, or all, without their secrets")
    .action(async (user: string | undefined, options: ClientOptions) => {
      const tokens = await withAdmin(options, async ({ access }) => (await tokensOf(access)).list(user));
      print(io, options.output, { tokens }, () => tokensText(tokens));
    });

  addClientOptions(token.command("revoke <id>"), io)
    .description("end a token now")
    .action((id: string, options: ClientOptions) =>
      changeAccess(io, options, async (access) => {
        const revoked = await (await tokensOf(access)).revoke(id);
        print(io, options.output, revoked, () => `OK, revoked the token ${id} of ${revoked.user}\n`);
      }),
    );

  addClientOptions(token.command("rotate <id>"), io)
    .description("create a successor of a token, print it once, and end the old token after the overlap")
    .requiredOption("--overlap <duration>", "how long the old token stays valid at most, like 1d; 0 ends it now")
    .option("--expires <duration>", "how long the new token is valid; default: as long as the old one was")
    .action(async (id: string, options: ExpiryOptions & { readonly overlap: string }) => {
      const request = { overlapSeconds: await seconds("--overlap", options.overlap, 0), ...(await lifetime(options)) };
      await changeAccess(io, options, async (access) => {
        printCreated(io, options, await (await tokensOf(access)).rotate(id, request));
      });
    });
}

async function tokensOf(access: AccessClient): Promise<TokenClient> {
  return isOrdinaryUser(await access.me()) ? access.ownTokens : access.tokens;
}

async function lifetime({ expires }: ExpiryOptions): Promise<{ readonly ttlSeconds?: number }> {
  return expires === undefined ? {} : { ttlSeconds: await seconds("--expires", expires, 1) };
}

/** A duration as in every other flag, which may begin with days here. */
async function seconds(flag: string, text: string, minimum: number): Promise<number> {
  const { durationWithDaysMs } = await import("../../config/values.ts");
  const ms = text === "0" ? 0 : durationWithDaysMs(text);
  if (ms !== undefined && ms >= 1000 * minimum) return Math.ceil(ms / 1000);
  throw new ConcordError("CONCORD_USAGE", `${flag} is "${text}", expected a duration like 90d, 12h or 30m`);
}

/** Standard output gets the token alone, so that it can go straight into a file. */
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
    expiresAt,
    lastUsedOn,
    description,
  ]);
  return table([["ID", "USER", "ROLES", "EXPIRES", "LAST USED", "DESCRIPTION"], ...rows]);
}

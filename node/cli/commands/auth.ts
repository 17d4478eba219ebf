import type { Command } from "commander";
import type { AccessClient } from "../../client/access-client.ts";
import type { AuthMode, AuthRequest, CanAnswer } from "../../contract/access.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { KeyRange } from "../../contract/operations.ts";
import { CAPABILITIES, VERBS } from "../../machine/access/objects.ts";
import { changeAccess, isOrdinaryUser, oneOf, withAdmin } from "../access.ts";
import { adviceText, isClear, observed, observedText } from "../auth-observations.ts";
import { promptYesNo } from "../confirm.ts";
import { addClientOptions, type ClientOptions, type CommandIo, type OutputFormat } from "../context.ts";
import { addKeyFlags, type KeyFlags, rangeOfArguments } from "../key-arguments.ts";
import { addOutputOption, print } from "../output.ts";
import { keysText, permissionsText } from "../permissions-text.ts";

interface SwitchOptions extends ClientOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
}

const NOT_ALLOWED = 1;
const MODE_TEXT: Readonly<Record<AuthMode, string>> = {
  off: "Auth is off: anyone who can connect can read and write all keys\n",
  observe:
    "Auth is in dry-run mode: all clients may use all keys, and members record the requests that they would reject\n",
  on: "Auth is on\n",
};

export function registerAuth(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  const auth = program.command("auth").description("turn auth on or off, and check permissions");

  addClientOptions(auth.command("status"), io)
    .description("show whether auth is on; in dry-run mode, also the clients and keys that it would reject")
    .action(async (options: ClientOptions) => {
      const mode = await modeOf(options);
      const members = mode === "observe" ? await observed(options) : undefined;
      print(
        io,
        options.output,
        { mode, members },
        () => MODE_TEXT[mode] + (members === undefined ? "" : observedText(members)),
      );
      if (members !== undefined && options.output === "text") io.stderr(adviceText(members));
    });

  addClientOptions(auth.command("observe"), io)
    .description("start dry-run mode: allow requests as if auth were off, and record those that auth would reject")
    .option("-y, --yes", "skip the confirmation prompt, even if auth is on")
    .action(async (options: SwitchOptions) => {
      if ((await modeOf(options)) === "on")
        await confirmSwitch(io, options, "Auth is on, and dry-run mode gives every client access to all keys");
      await switchTo(io, options, { mode: "observe" });
    });

  addClientOptions(auth.command("enable"), io)
    .description("turn auth on, after listing the requests that it would reject and prompting for confirmation")
    .option("-y, --yes", "skip the confirmation prompt")
    .option("--force", "turn auth on even if root has neither a password nor a token")
    .action((options: SwitchOptions) => enable(io, options));

  addClientOptions(auth.command("disable"), io)
    .description("turn auth off; users, roles and tokens are kept")
    .action((options: ClientOptions) => switchTo(io, options, { mode: "off" }));

  registerCan(auth, io, setStatus);

  registerAuthRecover(auth, io);
}

function registerCan(auth: Command, io: CommandIo, setStatus: (status: number) => void): void {
  type Arguments = [string, string, string | undefined, string | undefined, ClientOptions & KeyFlags];
  addKeyFlags(addClientOptions(auth.command("can <user> <action> [key] [end]"), io))
    .description("check whether a user may read, write or delete keys, or has a capability; fails and explains if not")
    .action(async (...[user, text, first, end, options]: Arguments) => {
      const action = oneOf("action", text, [...VERBS, ...CAPABILITIES]);
      if (VERBS.some((verb) => verb === action) === (first === undefined))
        throw new ConcordError("CONCORD_USAGE", `${action} ${first === undefined ? "needs a" : "takes no"} key`);
      const range = first === undefined ? undefined : rangeOfArguments(first, end, options);
      const keys = range?.rangeEnd.length === 0 ? { key: range.key } : range;
      const response = await withAdmin(options, ({ access }) => access.can({ user, action, ...keys }));
      print(io, options.output, response, () => decisionText(response));
      if (response.allowed) return;
      setStatus(NOT_ALLOWED);
      if (response.disabled || options.output === "json") return;
      try {
        io.stderr(await withAdmin(options, ({ access }) => denialText(access, user, action, range)));
      } catch (error) {
        // The decision has been printed, and the exit status must still say "no".
        if (!ConcordError.is(error)) throw error;
        io.stderr(`Cannot show the permissions of ${user}: ${error.message}\n`);
      }
    });
}

/** A person is always prompted. A script is stopped only by observations, or by a member that did not respond. */
async function enable(io: CommandIo, options: SwitchOptions): Promise<void> {
  const mode = await modeOf(options);
  const members = mode === "observe" ? await observed(options) : [];
  if (mode === "observe") io.stderr(observedText(members) + adviceText(members));
  if (!members.every(isClear) || (mode !== "on" && io.terminal?.() !== undefined)) {
    const hint = mode === "off" ? " (concord auth observe finds them first)" : "";
    await confirmSwitch(io, options, `Clients without credentials or permissions will be rejected${hint}`);
  }
  await switchTo(io, options, { mode: "on", force: options.force === true });
}

async function modeOf(options: ClientOptions): Promise<AuthMode> {
  return (await withAdmin(options, ({ access }) => access.auth())).mode;
}

function switchTo(io: CommandIo, options: ClientOptions, request: AuthRequest): Promise<void> {
  return changeAccess(io, options, async (access) => {
    print(io, options.output, await access.setAuth(request), () => `OK. ${MODE_TEXT[request.mode]}`);
  });
}

/** @throws ConcordError `CONCORD_CANCELLED` if the user declines, `CONCORD_USAGE` if there is no terminal */
async function confirmSwitch(io: CommandIo, { yes = false }: SwitchOptions, warning: string): Promise<void> {
  if (yes) return;
  if (io.terminal?.() === undefined) throw new ConcordError("CONCORD_USAGE", `${warning}; add --yes to continue`);
  if (!(await promptYesNo(io, `${warning}. Continue?`)))
    throw new ConcordError("CONCORD_CANCELLED", "Nothing was changed");
}

/** Explains a "no" with the permissions that the user does have. */
async function denialText(access: AccessClient, user: string, action: string, range?: KeyRange): Promise<string> {
  const me = await access.me();
  // Such a user can check only itself, and may not read roles.
  const roles = isOrdinaryUser(me)
    ? [{ ...me, title: "Your credential" }]
    : await Promise.all(
        (await access.user(user)).roles.map(async (name) => ({
          ...(await access.role(name)),
          title: `The role ${name}`,
        })),
      );
  if (roles.length === 0) return `The user ${user} has no role\nNext: concord user grant-role ${user} <role>\n`;
  const key = Buffer.from(range?.key ?? []).toString();
  const hints = roles.flatMap(({ permissions }) =>
    permissions
      .filter(({ verbs, keyText = "" }) => verbs.some((verb) => verb === action) && key.startsWith(keyText))
      .map(keysText)
      .filter((keys) => keys.startsWith("key "))
      .map(
        (keys) =>
          `The permission on the ${keys} covers only that key. To cover the keys under it, grant it with --prefix\n`,
      ),
  );
  const grant = range === undefined ? `capability <role> ${action}` : "permission <role> <verbs> <key> [--prefix]";
  const allowed = roles.map((role) => `${role.title} allows${permissionsText(role)}`);
  return [...allowed, ...new Set(hints), `Next: concord role grant-${grant}\n`].join("");
}

function decisionText({ allowed, roles, disabled }: CanAnswer): string {
  if (allowed) return `yes, by the ${roles.length === 1 ? "role" : "roles"} ${roles.join(", ")}\n`;
  return disabled ? "no, the user is disabled\n" : "no\n";
}

/**
 * The command only leaves a request for the member. Users are replicated, so only a running cluster can change them.
 */
function registerAuthRecover(auth: Command, io: CommandIo): void {
  addOutputOption(auth.command("recover"))
    .description("recover from a lockout: the member writes a new root token when it next starts")
    .requiredOption("--data-dir <path>", "data directory of any member; it may be running")
    .action(async ({ dataDir, output }: { readonly dataDir: string; readonly output: OutputFormat }) => {
      const { requestRootToken } = await import("../../storage/data-directory.ts");
      const tokenFile = requestRootToken(dataDir);
      const text = `Restart this member. Once it has rejoined its cluster, it writes a new root token to ${tokenFile}\n`;
      print(io, output, { tokenFile }, () => text);
    });
}

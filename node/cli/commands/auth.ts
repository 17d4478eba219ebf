import type { Command } from "commander";
import type { AuthMode, AuthRequest, CanAnswer, Observation } from "../../contract/access.ts";
import { ConcordError } from "../../contract/errors.ts";
import { CAPABILITIES, VERBS } from "../../machine/access/objects.ts";
import { changeAccess, oneOf, withAdmin } from "../access.ts";
import { addClientOptions, type ClientOptions, type CommandIo } from "../context.ts";
import { addKeyFlags, type KeyFlags, rangeOfArguments } from "../key-arguments.ts";
import { print, table } from "../output.ts";
import { registerAuthRecover } from "./auth-recover.ts";

interface SwitchOptions extends ClientOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
}

/** What one member has observed, or why it could not be asked. */
interface Observed {
  readonly name: string;
  readonly observations: readonly Observation[];
  readonly error?: string;
}

const NOT_ALLOWED = 1;
const MODE_TEXT: Readonly<Record<AuthMode, string>> = {
  off: "Auth is off: everybody who can connect may use all keys\n",
  observe: "Auth is observed: everybody may use all keys, and members note what they would refuse\n",
  on: "Auth is on\n",
};

/** `concord auth`. */
export function registerAuth(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  const auth = program.command("auth").description("turn auth on or off, and check who may do what");

  addClientOptions(auth.command("status"), io)
    .description("show whether auth is on; while it is observed, also what it would have refused")
    .action(async (options: ClientOptions) => {
      const mode = await modeOf(options);
      const members = mode === "observe" ? await observed(options) : undefined;
      print(
        io,
        options.output,
        { mode, members },
        () => MODE_TEXT[mode] + (members === undefined ? "" : observedText(members)),
      );
    });

  addClientOptions(auth.command("observe"), io)
    .description("allow what is allowed with auth off, but note what would be refused with auth on")
    .option("-y, --yes", "do not ask, even if auth is on now")
    .action(async (options: SwitchOptions) => {
      if ((await modeOf(options)) === "on")
        await confirm(io, options, "Auth is on, and observing opens all keys to everybody");
      await switchTo(io, options, { mode: "observe" });
    });

  addClientOptions(auth.command("enable"), io)
    .description("list what the members have observed, ask, and turn auth on")
    .option("-y, --yes", "do not ask")
    .option("--force", "even if root has neither a password nor a token")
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
    .description("tell whether a user may read, write or delete keys, or has a capability; fails if not")
    .action(async (...[user, text, first, end, options]: Arguments) => {
      const action = oneOf("action", text, [...VERBS, ...CAPABILITIES]);
      if (VERBS.some((verb) => verb === action) === (first === undefined))
        throw new ConcordError("CONCORD_USAGE", `${action} ${first === undefined ? "needs a" : "takes no"} key`);
      const range = first === undefined ? undefined : rangeOfArguments(first, end, options);
      const keys = range?.rangeEnd.length === 0 ? { key: range.key } : range;
      const answer = await withAdmin(options, ({ access }) => access.can({ user, action, ...keys }));
      print(io, options.output, answer, () => decisionText(answer));
      if (!answer.allowed) setStatus(NOT_ALLOWED);
    });
}

/** A person is always asked. A script is stopped only by what was observed, or could not be asked for. */
async function enable(io: CommandIo, options: SwitchOptions): Promise<void> {
  const mode = await modeOf(options);
  const members = mode === "observe" ? await observed(options) : [];
  if (mode === "observe") io.stderr(observedText(members));
  if (!members.every(isClear) || (mode !== "on" && io.terminal?.() !== undefined)) {
    const hint = mode === "off" ? " (concord auth observe finds them first)" : "";
    await confirm(io, options, `Clients without credentials or permissions will be refused${hint}`);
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

/** @throws ConcordError `CONCORD_CANCELLED` unless the answer is yes, `CONCORD_USAGE` if there is nobody to ask */
async function confirm(io: CommandIo, { yes = false }: SwitchOptions, warning: string): Promise<void> {
  if (yes) return;
  const input = io.terminal?.();
  if (input === undefined) throw new ConcordError("CONCORD_USAGE", `${warning}; add --yes to go on`);
  const lines = (await import("node:readline")).createInterface({ input });
  io.stderr(`${warning}. Go on? [y/N] `);
  const answer = await new Promise<string>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""));
  });
  lines.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new ConcordError("CONCORD_CANCELLED", "Nothing was changed");
}

/** Each member knows only the requests that it has served. */
async function observed(options: ClientOptions): Promise<readonly Observed[]> {
  const { url, memberId, health } = await withAdmin(options, async (admin) => ({
    ...(await admin.storeStatus()),
    url: admin.url,
  }));
  return Promise.all(
    (health?.members ?? []).map(async ({ id, name, clientUrls }) => {
      // The address that has just worked may be the only way to this member, as behind a forwarded port.
      const endpoints = [...(id === memberId ? [url] : []), ...clientUrls].join(",");
      if (endpoints === "") return { name, observations: [], error: "It has not told its client URL yet" };
      try {
        return {
          name,
          observations: await withAdmin({ ...options, endpoints }, ({ access }) => access.observations()),
        };
      } catch (error) {
        if (!ConcordError.is(error)) throw error;
        return { name, observations: [], error: error.message };
      }
    }),
  );
}

function isClear({ observations, error }: Observed): boolean {
  return observations.length === 0 && error === undefined;
}

function observedText(members: readonly Observed[]): string {
  if (members.every(isClear)) return "No member has seen a request that it would refuse\n";
  const rows = members.flatMap(({ name, observations }) =>
    observations.map(({ user, address, operation, count, lastAt }) => [
      // The name in a certificate can be anything.
      user.replace(/\p{C}/gu, "?") || "(nobody)",
      address || "-",
      operation,
      String(count),
      lastAt,
      name,
    ]),
  );
  const head = ["USER", "FROM", "OPERATION", "REQUESTS", "LAST", "MEMBER"];
  const failures = members.map(({ name, error }) =>
    error === undefined ? "" : `${name} could not be asked: ${error}\n`,
  );
  const title = "Auth would have refused these requests; those of concord itself count too:";
  return (rows.length === 0 ? "" : `${title}\n${table([head, ...rows])}`) + failures.join("");
}

function decisionText({ allowed, roles, disabled }: CanAnswer): string {
  if (allowed) return `yes, by the ${roles.length === 1 ? "role" : "roles"} ${roles.join(", ")}\n`;
  return disabled ? "no, the user is disabled\n" : "no\n";
}

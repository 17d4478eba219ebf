import type { Command } from "commander";
import type { UserInfo, UserRequest } from "../../contract/access.ts";
import { ConcordError } from "../../../common/errors.ts";
import { counted, quotedText } from "../../contract/text.ts";
import { issuerOf, ROOT } from "../../machine/access/objects.ts";
import { changeAccess, commaList, creating, isOrdinaryUser, listCell, updating, withAdmin } from "../access.ts";
import { addConfirmOptions, confirm, type ConfirmFlags, type Plan } from "../confirm.ts";
import { addClientOptions, type ClientOptions, type CommandIo, parseInteger } from "../context.ts";
import { print, table } from "../output.ts";
import { ADVISED_PASSWORD_LENGTH, readNewPassword, readPassword } from "../password-input.ts";

interface PasswordOptions extends ClientOptions {
  /** False with `--no-password`. */
  readonly password: boolean;
}

interface AddOptions extends PasswordOptions {
  readonly roles?: string;
  readonly requestsPerSecond: string;
}

export function registerUser(program: Command, io: CommandIo): void {
  const user = program.command("user").description("manage users");

  addClientOptions(user.command("add <name>"), io)
    .description("add a user; prompts for its password, or reads it from standard input")
    .option("--no-password", "for a user that has only tokens or a certificate")
    .option("--roles <role,...>", "its roles; the root user gets the root role by default")
    .option("--requests-per-second <number>", "its rate limit per member; 0: no limit", "0")
    .action((name: string, options: AddOptions) => add(io, options, name));

  addClientOptions(user.command("get <name>"), io)
    .description("show a user")
    .action(async (name: string, options: ClientOptions) => {
      const found = await withAdmin(options, ({ access }) => access.user(name));
      print(io, options.output, found, () => usersText([found]));
    });

  addClientOptions(user.command("list"), io)
    .description("list all users")
    .action(async (options: ClientOptions) => {
      const users = await withAdmin(options, ({ access }) => access.users());
      print(io, options.output, { users }, () => usersText(users));
    });

  addConfirmOptions(addClientOptions(user.command("delete <name>"), io))
    .description("delete a user and its tokens")
    .action(async (name: string, options: ClientOptions & ConfirmFlags) => {
      if (!(await confirm(io, options, () => deletionPlan(name, options)))) return;
      await changeAccess(io, options, async (access) => {
        print(io, options.output, await access.deleteUser(name), () => `OK, deleted the user ${name}\n`);
      });
    });

  addClientOptions(user.command("logout <name>"), io)
    .description("revoke all logins of a user; its API tokens stay valid")
    .action((name: string, options: ClientOptions) =>
      changeAccess(io, options, async (access) => {
        print(io, options.output, await access.logOutUser(name), () => `OK, revoked all logins of ${name}\n`);
      }),
    );

  registerUpdates(user, io);
  registerSubjects(user, io);
}

function deletionPlan(name: string, options: ClientOptions): Promise<Plan> {
  return withAdmin(options, async ({ access }) => {
    const user = await access.user(name);
    const tokens = await access.tokens.list(name);
    return {
      action: `delete the user ${quotedText(name)} (roles: ${listCell(user.roles)}) and revoke its logins and ${counted(tokens.length, "token")}`,
      affected: tokens.map(({ id, description }) =>
        `token ${id} ${description === "" ? "" : quotedText(description)}`.trim(),
      ),
      undo: "This cannot be undone. To block the user only for a while: concord user disable",
      json: { user, tokens },
    };
  });
}

function registerSubjects(user: Command, io: CommandIo): void {
  addClientOptions(user.command("add-subject <name> <issuer:subject>"), io)
    .description("let an issuer's JWTs with this subject authenticate as a user")
    .action(async (name: string, subject: string, options: ClientOptions) => {
      // The API accepts a subject before its issuer exists, but on the command line that is probably a typo.
      if (subject.indexOf(":") > 0) await withAdmin(options, ({ access }) => access.issuer(issuerOf(subject)));
      await update(io, options, name, ({ subjects }) => ({ subjects: [...subjects, subject] }));
    });

  addClientOptions(user.command("remove-subject <name> <issuer:subject>"), io)
    .description("remove a subject from a user, which invalidates its JWTs")
    .action((name: string, subject: string, options: ClientOptions) =>
      update(io, options, name, ({ subjects }) => {
        if (subjects.includes(subject)) return { subjects: subjects.filter((each) => each !== subject) };
        throw new ConcordError(
          "CONCORD_INVALID_ARGUMENT",
          `The user does not have this subject. Its subjects are: ${listCell(subjects)}`,
        );
      }),
    );
}

function registerUpdates(user: Command, io: CommandIo): void {
  addClientOptions(user.command("passwd <name>"), io)
    .description(
      "set a password and revoke the user's logins; without the access capability, changes your own and requires the current one",
    )
    .option("--no-password", "remove the password")
    .action((name: string, options: PasswordOptions) => setPassword(io, options, name));

  addClientOptions(user.command("grant-role <name> <role>"), io)
    .description("grant a role to a user")
    .action((name: string, role: string, options: ClientOptions) =>
      update(io, options, name, ({ roles }) => ({ roles: [...roles, role] })),
    );

  addClientOptions(user.command("revoke-role <name> <role>"), io)
    .description("revoke a role from a user")
    .action((name: string, role: string, options: ClientOptions) =>
      update(io, options, name, ({ roles }) => {
        if (!roles.includes(role)) throw new ConcordError("CONCORD_ROLE_NOT_GRANTED");
        return { roles: roles.filter((each) => each !== role) };
      }),
    );

  addClientOptions(user.command("disable <name>"), io)
    .description("reject all credentials of a user, and revoke its logins")
    .action((name: string, options: ClientOptions) => update(io, options, name, () => ({ disabled: true })));

  addClientOptions(user.command("enable <name>"), io)
    .description("accept the password, API tokens and certificates of a disabled user again")
    .action((name: string, options: ClientOptions) => update(io, options, name, () => ({ disabled: false })));

  addClientOptions(user.command("limit <name> <requests-per-second>"), io)
    .description("set the rate limit of a user, per member; 0: no limit")
    .action((name: string, text: string, options: ClientOptions) => {
      const requestsPerSecond = parseInteger("<requests-per-second>", text, 0);
      return update(io, options, name, () => ({ requestsPerSecond }));
    });
}

async function add(io: CommandIo, options: AddOptions, name: string): Promise<void> {
  // etcdctl takes name:password here, and a password must not end up in a name.
  if (name.includes(":") && options.password)
    throw new ConcordError(
      "CONCORD_USAGE",
      "The name has a colon. Enter a password at the prompt or on standard input. " +
        "If the colon is part of the name, add the user with --no-password, then run concord user passwd",
    );
  const user = {
    roles: commaList(options.roles ?? (name === ROOT ? ROOT : "")),
    requestsPerSecond: parseInteger("--requests-per-second", options.requestsPerSecond, 0),
    password: options.password ? await newPassword(io, name) : null,
  };
  await changeAccess(io, options, async (access) => {
    const added = await creating(access.putUser(name, user, { ifEpoch: 0 }), "CONCORD_USER_EXISTS");
    print(io, options.output, added, () => `OK, added the user ${name}\n`);
  });
}

async function setPassword(io: CommandIo, options: PasswordOptions, name: string): Promise<void> {
  if (!options.password) return update(io, options, name, () => ({ password: null }));
  const caller = await withAdmin(options, ({ access }) => access.me());
  const isOwn = caller.user === name && isOrdinaryUser(caller);
  const currentPassword = isOwn ? await readPassword(io, `Current password for ${name}: `) : undefined;
  const password = await newPassword(io, name);
  if (currentPassword === undefined) return update(io, options, name, () => ({ password }));
  return changeAccess(io, options, async (access) => {
    await access.changeOwnPassword({ currentPassword, password });
    print(io, options.output, { name }, () => `OK, changed the password of ${name}\n`);
  });
}

async function newPassword(io: CommandIo, name: string): Promise<string> {
  const password = await readNewPassword(io, name);
  if (password.length < ADVISED_PASSWORD_LENGTH)
    io.stderr(`Warning: This password is easy to guess. Use at least ${ADVISED_PASSWORD_LENGTH} characters\n`);
  return password;
}

function update(
  io: CommandIo,
  options: ClientOptions,
  name: string,
  edit: (user: UserInfo) => Partial<UserRequest>,
): Promise<void> {
  return changeAccess(io, options, async (access) => {
    const updated = await updating(async () => {
      const old = await access.user(name);
      const { roles, subjects, disabled, requestsPerSecond, epoch } = old;
      return access.putUser(name, { roles, subjects, disabled, requestsPerSecond, ...edit(old) }, { ifEpoch: epoch });
    });
    print(io, options.output, updated, () => `OK\n${usersText([updated])}`);
  });
}

function usersText(users: readonly UserInfo[]): string {
  const rows = users.map(({ name, roles, subjects, hasPassword, disabled, requestsPerSecond }) => [
    name,
    disabled ? "disabled" : "enabled",
    hasPassword ? "yes" : "no",
    requestsPerSecond === 0 ? "-" : `${requestsPerSecond}/s`,
    listCell(roles),
    listCell(subjects),
  ]);
  return table([["NAME", "STATE", "PASSWORD", "LIMIT", "ROLES", "SUBJECTS"], ...rows]);
}

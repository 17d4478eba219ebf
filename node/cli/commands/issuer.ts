import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { type IssuerInfo, type Jwk, JwtAlgorithm } from "../../contract/issuers.ts";
import { keysToStore } from "../../security/jwt-keys.ts";
import { changeAccess, commaList, listCell, oneOf, withAdmin } from "../access.ts";
import { addClientOptions, type ClientOptions, type CommandIo, readJson, wholeNumber } from "../context.ts";
import { discoverKeys, keysIn } from "../issuer-keys.ts";
import { print, table } from "../output.ts";

interface KeyOptions extends ClientOptions {
  readonly keysFile?: string;
}

interface SetOptions extends KeyOptions {
  readonly url: string;
  readonly audiences: string;
  readonly algorithms?: string;
  readonly subjectClaim: string;
}

const KEYS_FILE = ["--keys-file <path>", "its JSON Web Key Set; -: standard input; default: ask the provider"] as const;

/** `concord issuer`. */
export function registerIssuer(program: Command, io: CommandIo): void {
  const issuer = program.command("issuer").description("manage the providers whose JWTs prove users");

  addClientOptions(issuer.command("set <name>"), io)
    .description("add or replace an issuer, with the keys that it has now")
    .requiredOption("--url <url>", "what its tokens have in iss")
    .requiredOption("--audiences <audience,...>", "a token needs one of these in aud")
    .option("--subject-claim <claim>", "the claim with the subject, or with a list such as groups", "sub")
    .option("--algorithms <algorithm,...>", "accept only these, such as RS256; default: all that fit its keys")
    .option(...KEYS_FILE)
    .action((name: string, options: SetOptions) => set(io, options, name));

  addClientOptions(issuer.command("refresh <name>"), io)
    .description("replace the keys of an issuer if they have changed; run it regularly")
    .option(...KEYS_FILE)
    .action((name: string, options: KeyOptions) => refresh(io, options, name));

  addClientOptions(issuer.command("list"), io)
    .description("list all issuers")
    .action(async (options: ClientOptions) => {
      const issuers = await withAdmin(options, ({ access }) => access.issuers());
      print(io, options.output, { issuers }, () => issuersText(issuers));
    });

  addClientOptions(issuer.command("delete <name>"), io)
    .description("delete an issuer, which ends all of its tokens")
    .action((name: string, options: ClientOptions) =>
      changeAccess(io, options, async (access) => {
        print(io, options.output, await access.deleteIssuer(name), () => `OK, deleted the issuer ${name}\n`);
      }),
    );
}

async function set(io: CommandIo, options: SetOptions, name: string): Promise<void> {
  const { url, subjectClaim } = options;
  const algorithms = commaList(options.algorithms ?? "").map((each) => oneOf("algorithm", each, JwtAlgorithm.enum));
  const rules = {
    url,
    audiences: commaList(options.audiences),
    subjectClaim,
    ...(algorithms.length > 0 && { algorithms }),
  };
  const keys = await currentKeys(io, options, rules);
  await changeAccess(io, options, async (access) => {
    const stored = await access.putIssuer(name, { ...rules, keys });
    const next = `Next: concord user add-subject <user> ${name}:<${subjectClaim}>`;
    print(io, options.output, stored, () => `OK\n${issuersText([stored])}${next}\n`);
  });
}

function refresh(io: CommandIo, options: KeyOptions, wanted: string): Promise<void> {
  return changeAccess(io, options, async (access) => {
    const old = await access.issuer(wanted);
    const { name, epoch, ...rules } = old;
    const keys = await currentKeys(io, options, rules);
    const isSame = isDeepStrictEqual(new Set(keys), new Set(rules.keys));
    const stored = isSame ? old : await access.putIssuer(name, { ...rules, keys }, { ifEpoch: epoch });
    print(io, options.output, stored, () => `OK, the keys of ${name} ${isSame ? "are the same" : "were replaced"}\n`);
  });
}

/** They are checked here too, so that a private key never leaves this machine. */
async function currentKeys(
  io: CommandIo,
  { keysFile, timeout }: KeyOptions,
  { url, algorithms }: Pick<IssuerInfo, "url" | "algorithms">,
): Promise<Jwk[]> {
  const keys =
    keysFile === undefined
      ? await discoverKeys(url, wholeNumber("--timeout", timeout, 1))
      : keysIn(await readJson(io, keysFile), "--keys-file");
  return keysToStore(keys, algorithms);
}

function issuersText(issuers: readonly IssuerInfo[]): string {
  const rows = issuers.map(({ name, url, audiences, subjectClaim = "sub", keys }) => [
    name,
    url,
    listCell(audiences),
    subjectClaim,
    String(keys.length),
  ]);
  return table([["NAME", "URL", "AUDIENCES", "CLAIM", "KEYS"], ...rows]);
}

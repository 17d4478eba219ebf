import type { Command, Option } from "commander";
import type { CommandIo } from "../../node/cli/context.ts";
import { usageError } from "../../common/errors.ts";
import { variable } from "../../common/text/file-text.ts";
import { LIST, option, type Parser, repeatable, TEXT } from "./options.ts";

const ENDPOINTS: Parser = {
  expected: "addresses such as https://concord-0:2379, separated by commas",
  parse: (text) => (/[^\s,]/.test(text) ? LIST.parse(text) : undefined),
};

/** The flags with which a command reaches a cluster, as this user. */
export const clusterOptions = (user = "the hub's user"): Option[] => [
  repeatable("--endpoints <url,...>", "members of a Concord cluster to use instead of an embedded store", ENDPOINTS),
  option("--token-file <path>", `file with the token of ${user} in that cluster`, TEXT),
  option("--store-cacert <path>", "CA certificates of the cluster (PEM)", TEXT),
  option("--store-cert <path>", "client certificate for the cluster (PEM)", TEXT),
  option("--store-key <path>", "private key of that certificate (PEM)", TEXT),
];

/**
 * Keeps the cluster's flags away from commands that do not use a cluster. `--token-file` is the cluster's token for the
 * server, and the hub's token for a client. Both read the same variable, so it belongs to the server exactly if
 * `CONCORD_HUB_ENDPOINTS` is set too, as in the server's container.
 */
export function separateClusterFlags(command: Command, { env }: CommandIo): void {
  if (!command.options.some(({ long }) => long === "--endpoints")) {
    if (variable(env, "CONCORD_HUB_ENDPOINTS") !== undefined && command.getOptionValueSource("tokenFile") === "env")
      command.setOptionValue("tokenFile", undefined);
  } else if (command.getOptionValue("endpoints") === undefined) {
    const stray = clusterOptions().find((each) => command.getOptionValueSource(each.attributeName()) === "cli");
    if (stray !== undefined)
      throw usageError(`--${stray.name()} is for a cluster. Add --endpoints, or remove the flag`);
  }
}

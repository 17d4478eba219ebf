import { type Command, InvalidArgumentError } from "commander";
import { BadValue, type ListenAddress, listenAddress, parseSetting, url } from "../../config/values.ts";

export interface ServerFlags {
  readonly listen?: ListenAddress;
  readonly open: boolean;
  readonly consoleOrigins?: readonly string[];
}

export interface KubernetesFlags {
  readonly namespace?: string;
  readonly secret?: string;
  readonly kubeconfig?: string;
  readonly context?: string;
}

/** Adds the options that both programs share. The launcher starts the operator's program if a cluster is named. */
export function addConsoleOptions(command: Command): Command {
  return command
    .description("open the web console for the members at --endpoints, or for a ConcordCluster on Kubernetes")
    .argument("[cluster]", "name of the ConcordCluster")
    .option("--listen <host:port>", "address to listen on (default: a free port on 127.0.0.1)", (text) =>
      read(() => listenAddress(url(`http://${text}`, "an address like 127.0.0.1:8080"))),
    )
    .option("--no-open", "print the address and open no browser")
    .option("--console-origins <origin,...>", "addresses of proxies in front of it, as browsers see them", (text) =>
      read(() => parseSetting("consoleOrigins", text)),
    )
    .option(
      "-n, --namespace <name>",
      "namespace of the ConcordCluster (default: the namespace of the kubeconfig context)",
    )
    .option(
      "--secret <name>",
      "Secret with the client certificate (default: <cluster>-admin-tls if you may read it, else <cluster>-client-tls)",
    )
    .option("--kubeconfig <file>", "kubeconfig to use (default: the same as kubectl)")
    .option("--context <name>", "kubeconfig context to use");
}

function read<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof BadValue ? new InvalidArgumentError(`Expected ${error.message}.`) : error;
  }
}

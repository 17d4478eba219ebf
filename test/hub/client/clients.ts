import { onTestFinished } from "vitest";
import { connect as connectWithFetch } from "../../../hub/client/browser.ts";
import { connect as connectWithNode, type ConnectOptions, type Hub } from "../../../hub/client/index.ts";
import type { TestHub } from "../../support/hub/hub.ts";

export type Connect = (options: ConnectOptions) => Promise<Hub>;

const closing =
  (connect: Connect): Connect =>
  async (options) => {
    const client = await connect(options);
    onTestFinished(() => client.close());
    return client;
  };

/** The `connect` of each transport. Its clients are closed when the test ends. */
export const CONNECTS = { node: closing(connectWithNode), fetch: closing(connectWithFetch) } as const;
export const TRANSPORTS = Object.entries(CONNECTS);

/** Returns the requests that a hub has finished, such as `list 200`. */
export const requestsOf = ({ log }: TestHub, from = 0): string[] =>
  log.slice(from).flatMap((line) => ("route" in line ? `${String(line["operation"])} ${String(line["status"])}` : []));

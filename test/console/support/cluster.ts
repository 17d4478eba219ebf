import { AdminClient } from "../../../node/client/admin-client.ts";
import { type Client, connect } from "../../../node/client/connect.ts";
import type { RoleRequest } from "../../../node/contract/access.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { ServerCluster, STEADY_LEADER } from "../../support/server-cluster.ts";
import { WAIT_MS } from "./tabs.ts";

/** The password of root and of every user that `addUser` creates. */
export const PASSWORD = "a password for tests";

export interface ClusterOptions {
  /** Enables auth. `client` and `admin` then authenticate as root. */
  readonly auth?: boolean;
  /** Set this for tests that stop members. Otherwise, the leader never changes, even on a busy machine. */
  readonly elections?: boolean;
  readonly flags?: readonly string[];
  /** @default a, b and c */
  readonly names?: string[];
}

/** Three real members, with clients for setting up test data. */
export class ConsoleCluster implements AsyncDisposable {
  readonly members: ServerCluster;
  /** The URL of the first member. */
  readonly url: string;
  readonly client: Client;
  readonly admin: AdminClient;
  readonly #clients: Client[] = [];

  private constructor(members: ServerCluster, client: Client, admin: AdminClient) {
    this.members = members;
    this.url = admin.url;
    this.client = client;
    this.admin = admin;
  }

  static async start({
    auth = false,
    elections = false,
    flags = [],
    names,
  }: ClusterOptions = {}): Promise<ConsoleCluster> {
    const members = await ServerCluster.start(SILENT_LOGGER, [...(elections ? [] : [STEADY_LEADER]), ...flags], names);
    const url = members.urls[0]!;
    const options = { timeoutMs: WAIT_MS, ...(auth ? { credentials: { user: "root", password: PASSWORD } } : {}) };
    if (auth) {
      await using local = new AdminClient(url, { timeoutMs: WAIT_MS });
      await local.access.putUser("root", { roles: ["root"], password: PASSWORD });
      await local.access.setAuth({ mode: "on" });
    }
    const client = await connect({ endpoints: [url], connectTimeoutMs: WAIT_MS, ...options });
    return new ConsoleCluster(members, client, new AdminClient(url, options));
  }

  /** Adds a user with a role of the same name. */
  async addUser(name: string, role: RoleRequest): Promise<void> {
    await this.admin.access.putRole(name, role);
    await this.admin.access.putUser(name, { roles: [name], password: PASSWORD });
  }

  /** Returns a client that is closed together with the cluster. */
  async clientOf(user: string): Promise<Client> {
    const credentials = { user, password: PASSWORD };
    const client = await connect({ endpoints: [this.url], credentials, timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS });
    this.#clients.push(client);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#clients, this.client, this.admin].map(async (each) => each.close()));
    await this.members.stop();
  }
}

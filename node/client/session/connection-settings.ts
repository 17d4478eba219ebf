import type { ClientTls } from "../client-tls.ts";
import type { TokenSource } from "../credentials.ts";
import type { Patience } from "./member-connection.ts";

/** How Node.js reaches a member. */
export interface ConnectionSettings extends Patience {
  readonly tls: ClientTls | undefined;
  readonly tokens?: TokenSource | undefined;
}

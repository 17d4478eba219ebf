import type { Connector } from "./connector.ts";
import { sandbox } from "./sandbox.ts";
import { telegram } from "./telegram/telegram.ts";
import { webhook } from "./webhook.ts";

export const BUILT_IN: readonly Connector[] = [telegram, sandbox, webhook];

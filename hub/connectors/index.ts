import type { Connector } from "./connector.ts";
import { instagram, messenger } from "./meta/messenger/messenger.ts";
import { whatsapp } from "./meta/whatsapp/whatsapp.ts";
import { sandbox } from "./sandbox.ts";
import { telegram } from "./telegram/telegram.ts";
import { webhook } from "./webhook.ts";

/** The connectors that every hub has. `--connectors` adds more. */
export const BUILT_IN: readonly Connector[] = [telegram, whatsapp, messenger, instagram, sandbox, webhook];

import { ConcordError } from "../../common/errors.ts";
import type { Hub } from "./hub.ts";

export interface ChatOptions {
  readonly person?: string | undefined;
}

export interface Chat {
  close(): void;
}

export function chat(_hub: Hub, _conversation: string, _options?: ChatOptions): Chat {
  throw new ConcordError("CONCORD_UNIMPLEMENTED");
}

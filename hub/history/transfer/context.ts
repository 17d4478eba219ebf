import type { Digest } from "./formats/draft.ts";
import type { Zone } from "./formats/time.ts";
import type { DateOrder } from "./formats/whatsapp-time.ts";
import type { Files } from "./source.ts";
import type { Target } from "./stored.ts";

/** What the reader of a document needs besides the document. */
export interface Context extends Target {
  readonly files: Files;
  readonly digest: Digest;
  readonly conversation: string | undefined;
  readonly branches: boolean;
  readonly dateOrder: DateOrder | undefined;
  readonly zone: Zone | undefined;
}

import type { Page } from "playwright-core";
import type { ConsoleCluster } from "../support/cluster.ts";

/** A state of a page that people see. Journey 16 checks each with axe, and `npm run console:pictures` takes its pictures. */
export interface View {
  readonly name: string;
  /** Such as `#/keys/config/`. */
  readonly address: string;
  /** Opens what needs a click, and resolves when the view is complete. Root is signed in, and the window is wide. */
  readonly reach: (page: Page, cluster: ConsoleCluster) => Promise<unknown>;
}

/** The views of some pages, in the cluster of an imaginary shop that all scenes share. */
export interface Scene {
  readonly name: string;
  /** Puts there what the views show. What it leaves running ends when the signal aborts. */
  readonly fill?: (cluster: ConsoleCluster, signal: AbortSignal) => Promise<void>;
  readonly views: readonly View[];
  /** For views that stop members or need an empty cluster. They get one of their own, whose members hold elections. */
  readonly alone?: true;
}

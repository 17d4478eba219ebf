import type { Page } from "playwright-core";
import type { ConsoleCluster } from "../support/cluster.ts";

/** A state of a page. The accessibility test checks each with axe, and `npm run console:pictures` captures it. */
export interface View {
  readonly name: string;
  /** The URL fragment, such as `#/keys/config/`. */
  readonly address: string;
  /** Performs any clicks and resolves when the view has loaded. Root is signed in, and the window is wide. */
  readonly reach: (page: Page, cluster: ConsoleCluster) => Promise<unknown>;
}

/** A group of related views. All scenes share the cluster of a sample shop. */
export interface Scene {
  readonly name: string;
  /** Creates the data that the views show. Background work must stop when the signal aborts. */
  readonly fill?: (cluster: ConsoleCluster, signal: AbortSignal) => Promise<void>;
  readonly views: readonly View[];
  /** Gives the scene its own cluster with elections enabled, for views that stop members or need an empty cluster. */
  readonly alone?: true;
}

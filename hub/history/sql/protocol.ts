import type { ErrorCode } from "../../../common/errors.ts";
import type { SqlFormat } from "../model/backend.ts";
import type { MissingPerson, SqlQuery } from "../model/schema.ts";
import type { Batch } from "./batches.ts";
import type { JointChange, Reads, View } from "./joint.ts";
import type { ColumnName } from "./table.ts";

/** A request to a SQL process. `key` names a database, which is created when it is first used. */
export type SqlRequest =
  | { readonly kind: "plan"; readonly key: string; readonly query: SqlQuery }
  | { readonly kind: "load"; readonly key: string; readonly batch: Batch; readonly replace: boolean }
  /** These two are for a database with several people. */
  | { readonly kind: "view"; readonly key: string; readonly query: SqlQuery; readonly view: View }
  | { readonly kind: "change"; readonly key: string; readonly change: JointChange }
  | {
      readonly kind: "query";
      readonly key: string;
      readonly query: SqlQuery;
      readonly format: SqlFormat;
      readonly missing: readonly MissingPerson[];
    }
  | { readonly kind: "drop"; readonly key: string };

/** A piece of a result. The pieces of a query come before its response. */
export interface SqlPiece {
  readonly kind: "piece";
  readonly bytes: Uint8Array;
}

/** The state of a database after `Database.plan`. */
export interface Planned {
  readonly isEmpty: boolean;
  /** The columns that loads fill. Once it has all, no further query needs a plan. */
  readonly columns: readonly ColumnName[];
  /** Present in the response to `view`. */
  readonly reads?: Reads | undefined;
  /** Planning binds the query, so it counts towards the query's time. */
  readonly ms: number;
}

/** A process responds once when it has started, and then to each request except `drop`. */
export type SqlResponse =
  | { readonly kind: "done"; readonly planned?: Planned }
  | { readonly kind: "failed"; readonly code: ErrorCode; readonly message: string };

/** A SQL process ends itself with this signal when a query needs too much memory. It causes no core dump. */
export const OUT_OF_MEMORY = "SIGUSR2";
/** It ends itself with this one when the hub and its SQL processes together are about to run out of memory. */
export const HUB_OUT_OF_MEMORY = "SIGALRM";

import type { ComponentChildren, VNode } from "preact";
import type { Loaded } from "../cluster/load.ts";
import { lostAt } from "../cluster/connection.ts";
import { Empty } from "../parts/layout.tsx";
import { Note } from "../parts/state.tsx";
import { explained } from "../text/failures.ts";
import { Time } from "./time.tsx";

/**
 * Draws what `useLoad` has, or why there is nothing. Data that may be old shows its time.
 *
 * @param what - `the users`
 */
export function Loading<T>(props: {
  loaded: Loaded<T>;
  what: string;
  children: (data: T) => ComponentChildren;
}): VNode {
  const { data, at, error, reload } = props.loaded;
  // The frame says that the connection is lost, once for the whole page.
  const isOwnFailure = error !== undefined && (lostAt.value === undefined || data === undefined);
  return (
    <>
      {isOwnFailure && (
        <Note tone="warn">
          <span>
            <b>{data === undefined ? `Could not load ${props.what}.` : <AsOf ms={at} />}</b> {explained(error)}
          </span>
          <button onClick={reload}>Try again</button>
        </Note>
      )}
      {data === undefined ? error === undefined && <p class="loading">Loading {props.what} …</p> : props.children(data)}
    </>
  );
}

export function AsOf({ ms }: { ms: number }): VNode {
  return (
    <>
      As of <Time ms={ms} />.
    </>
  );
}

/** In place of a page or tab that the user may not see. @param missing - `the capability monitor` */
export function NotAllowed({ missing }: { missing: string }): VNode {
  return (
    <Empty title="Permission denied">
      <p>This view requires {missing}. Contact an administrator to get access.</p>
    </Empty>
  );
}

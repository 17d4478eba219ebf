import { type ComponentChildren, Fragment, type VNode } from "preact";

export interface Column<T> {
  readonly name: string;
  readonly cell: (row: T) => ComponentChildren;
  /** `number` aligns right. `actions` is for buttons, and shows its heading only to screen readers. */
  readonly kind?: "number" | "actions";
}

export interface TableProps<T> {
  label: string;
  /** The first column identifies the row. */
  columns: readonly Column<T>[];
  rows: readonly T[];
  idOf: (row: T) => string | number;
  /** Shown below a row, across all columns. */
  details?: (row: T) => ComponentChildren;
}

/** On small screens, each row becomes a card with labelled fields. */
export function Table<T>({ label, columns, rows, idOf, details }: TableProps<T>): VNode {
  return (
    <div class="table" tabIndex={0} role="group" aria-label={label}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(({ name, kind }) => (
              <th key={name} scope="col" class={kind}>
                {kind === "actions" ? <span class="visually-hidden">{name}</span> : name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => {
            const more = details?.(row) ?? false;
            return (
              <Fragment key={idOf(row)}>
                <tr class={more === false ? undefined : "open"}>
                  {columns.map(({ name, kind, cell }, at) => (
                    <td key={name} class={kind} data-name={at === 0 || kind === "actions" ? undefined : name}>
                      {cell(row)}
                    </td>
                  ))}
                </tr>
                {more !== false && (
                  <tr class="details">
                    <td colSpan={columns.length}>{more}</td>
                  </tr>
                )}
              </Fragment>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

/** Cursors only lead forward. Users go back with the browser's back button. */
export function Pager(props: { first: string | undefined; next: string | undefined; children: string }): VNode {
  return (
    <footer class="row wrap">
      <span class="muted small">{props.children}</span>
      <span class="row end">
        {props.first !== undefined && (
          <a class="button" href={props.first}>
            First page
          </a>
        )}
        {props.next !== undefined && (
          <a class="button" href={props.next}>
            Next page
          </a>
        )}
      </span>
    </footer>
  );
}

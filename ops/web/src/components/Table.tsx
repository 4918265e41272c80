import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

/** The column `Actions` has a heading only for screen readers. */
export type Columns<T> = Record<string, (row: T) => ComponentChildren>;

interface TableProps<T> {
  label: string;
  rows: readonly T[];
  columns: Columns<T>;
  empty: ComponentChildren;
  rowKey?: (row: T) => string | number;
  /** Whether the columns fit on a phone. Otherwise each row becomes a block there. */
  isNarrow?: boolean;
}

export const ROWS_AT_A_TIME = 200;

export function Table<T>({ label, rows, columns, empty, rowKey, isNarrow }: TableProps<T>) {
  const [shown, setShown] = useState(ROWS_AT_A_TIME);
  if (rows.length === 0) return <>{empty}</>;
  const cells = Object.entries(columns);
  return (
    <div class={isNarrow ? "table" : "table stacks"} role="group" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {cells.map(([name]) => (
              <th key={name} scope="col">
                <span class={name === "Actions" ? "hidden" : ""}>{name}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, shown).map((row, index) => (
            <tr key={rowKey?.(row) ?? index}>
              {cells.map(([name, cell]) => (
                <td key={name} data-label={name}>
                  {name === "Actions" ? <div class="actions">{cell(row)}</div> : cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown && (
        <button type="button" class="more" onClick={() => setShown(shown + ROWS_AT_A_TIME)}>
          Show more ({rows.length - shown} left)
        </button>
      )}
    </div>
  );
}

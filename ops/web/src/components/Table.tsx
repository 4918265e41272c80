import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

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

const ROWS_AT_A_TIME = 200;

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

/** Equal to the height of `.virtual [role="row"]` in the style sheet. */
const ROW_PX = 56;
const OVERSCAN_ROWS = 4;

/** Renders only the rows in view, so its cost does not depend on their number. It scrolls to the top when `resetKey` changes. */
export function VirtualTable<T>({
  label,
  rows,
  columns,
  empty,
  rowKey,
  resetKey,
}: Required<Omit<TableProps<T>, "isNarrow">> & { resetKey: string }) {
  const [topRow, setTopRow] = useState(0);
  const scroller = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (topRow > 0) scroller.current?.scrollTo({ top: 0 });
    setTopRow(0);
  }, [resetKey]);
  if (rows.length === 0) return <>{empty}</>;
  const cells = Object.entries(columns);
  const first = Math.max(0, Math.min(topRow, rows.length) - OVERSCAN_ROWS);
  const visible = rows.slice(first, first + Math.ceil(innerHeight / ROW_PX) + 2 * OVERSCAN_ROWS);
  return (
    <div
      ref={scroller}
      class="virtual"
      role="table"
      aria-label={label}
      aria-rowcount={rows.length + 1}
      tabIndex={0}
      style={{ "--columns": String(cells.length - 1) }}
      onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / ROW_PX))}
    >
      <div role="row" aria-rowindex={1}>
        {cells.map(([name]) => (
          <div role="columnheader" key={name}>
            {name}
          </div>
        ))}
      </div>
      <div role="rowgroup" style={{ height: `${rows.length * ROW_PX}px`, paddingTop: `${first * ROW_PX}px` }}>
        {visible.map((row, index) => (
          <div role="row" key={rowKey(row)} aria-rowindex={first + index + 2}>
            {cells.map(([name, cell]) => (
              <div role="cell" key={name}>
                {cell(row)}
              </div>
            ))}
          </div>
        ))}
      </div>
    </div>
  );
}

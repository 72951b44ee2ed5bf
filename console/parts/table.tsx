/**
 * A table with a header. If it is wider than the screen, it scrolls instead of the page. On a phone, each row is a card with labelled
 * cells.
 */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** `hidden` is for columns of buttons: the header is only for screen readers. */
export type Column = string | { readonly number: string } | { readonly hidden: string };

interface TableProps {
  readonly label: string;
  readonly columns: readonly Column[];
  /** Rows, or `tbody` elements if `hasBodies` is set. */
  readonly children: ComponentChildren;
  readonly hasBodies?: boolean;
}

export function Table({ label, columns, children, hasBodies = false }: TableProps) {
  const table = useRef<HTMLTableElement>(null);
  useLayoutEffect(() => labelCells(table.current!, columns.map(titleOf)));
  // A row loses the focus when it moves, and some tables are sorted by live values.
  const focused = document.activeElement;
  useLayoutEffect(() => {
    const hasLostFocus = document.activeElement === document.body;
    // Its dialog stays open, but is no longer modal: Escape would not close it.
    const dialog = table.current!.querySelector<HTMLDialogElement>("dialog[open]:not(:modal)");
    dialog?.removeAttribute("open"); // `close()` would fire the close handler
    dialog?.showModal();
    if (hasLostFocus && table.current!.contains(focused)) (focused as HTMLElement).focus({ preventScroll: true });
  });
  return (
    <div class={hasBodies ? "table grouped" : "table"} role="region" aria-label={label} tabIndex={0}>
      <table ref={table}>
        <thead>
          <tr>{columns.map(headOf)}</tr>
        </thead>
        {hasBodies ? children : <tbody>{children}</tbody>}
      </table>
    </div>
  );
}

const titleOf = (column: Column): string => (typeof column === "string" ? column : "number" in column ? column.number : "");

/** Labels each cell with its column title, for the style sheet. Accounts for cells that span several rows. */
function labelCells(table: HTMLTableElement, titles: readonly string[]): void {
  for (const body of table.tBodies) {
    let spanned = 0; // number of further rows that the first cell covers
    for (const row of body.rows) {
      let at = spanned > 0 ? 1 : 0;
      spanned = Math.max(0, spanned - 1);
      for (const cell of row.cells) {
        if (cell.tagName === "TD" && cell.dataset["title"] !== titles[at]) cell.dataset["title"] = titles[at] ?? "";
        if (at === 0 && cell.rowSpan > 1) spanned = cell.rowSpan - 1;
        at += cell.colSpan;
      }
    }
  }
}

function headOf(column: Column) {
  if (typeof column === "string") {
    return (
      <th key={column} scope="col">
        {column}
      </th>
    );
  }
  if ("number" in column) {
    return (
      <th key={column.number} scope="col" class="number">
        {column.number}
      </th>
    );
  }
  return (
    <th key={column.hidden} scope="col">
      <span class="hidden">{column.hidden}</span>
    </th>
  );
}

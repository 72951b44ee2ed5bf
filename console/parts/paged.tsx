/** A long list, a page at a time: a browser needs seconds to lay out thousands of rows, and no one reads them. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { counted } from "./units.ts";

/** Items per page. */
export const ROWS = 100;

interface PagedProps<T> {
  readonly items: readonly T[];
  /** What an item is called, such as `instance`. */
  readonly what: string;
  /** Default: `what` with an `s`. */
  readonly many?: string;
  /** Index of an item on the page that is shown first. */
  readonly startAt?: number;
  /** Items per page. Default: `ROWS`. */
  readonly rows?: number;
  /** Loads further items. undefined: the list is complete. */
  readonly onMore?: (() => void) | undefined;
  /** Shows the items of the page. */
  readonly children: (shown: readonly T[]) => ComponentChildren;
}

export function Paged<T>({ items, what, many, startAt = 0, rows = ROWS, onMore, children }: PagedProps<T>) {
  const [wanted, setPage] = useState(Math.floor(startAt / rows));
  const last = Math.max(0, Math.ceil(items.length / rows) - 1);
  const page = Math.min(wanted, last); // the list may have become shorter
  const from = page * rows;
  return (
    <>
      {children(items.slice(from, from + rows))}
      {(last > 0 || onMore !== undefined) && (
        <div class="bar">
          <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button type="button" disabled={page === last} onClick={() => setPage(page + 1)}>
            Next
          </button>
          <span class="nothing" role="status">
            {(from + 1).toLocaleString("en")} to {Math.min(from + rows, items.length).toLocaleString("en")} of{" "}
            {onMore !== undefined && "the first "}
            {counted(items.length, what, many)}
          </span>
          {onMore !== undefined && (
            <button type="button" onClick={onMore}>
              Load more
            </button>
          )}
        </div>
      )}
    </>
  );
}

/** Draws tables like etcdctl: centred headings, right-aligned values. */
import { inOneLine } from "../../visible-text.ts";

/** Draws a table. @returns it without a line end */
export function tableOf({
  heads,
  rows: cells,
}: {
  readonly heads: readonly string[];
  readonly rows: readonly (readonly string[])[];
}): string {
  const rows = cells.map((row) => row.map(inOneLine));
  const widths = heads.map((head, at) => Math.max(head.length, ...rows.map((row) => row[at]!.length)));
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const centred = (text: string, width: number): string => text.padStart(text.length + Math.floor((width - text.length) / 2)).padEnd(width);
  const line = (texts: readonly string[]): string => `| ${texts.join(" | ")} |`;
  return [
    rule,
    line(heads.map((head, at) => centred(head, widths[at]!))),
    rule,
    ...rows.map((row) => line(row.map((cell, at) => cell.padStart(widths[at]!)))),
    rule,
  ].join("\n");
}

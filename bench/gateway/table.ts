/** Formats the comparison of proxies, which has too many measures for a line each. */
import { figuresOf } from "../comparison.ts";
import type { Row } from "../row.ts";
import { SHARE } from "./counts.ts";

const isShare = ({ measure }: Row): boolean => measure.startsWith(SHARE);

/** A Markdown table with a line for each case and proxy. */
export function gatewayTable(rows: readonly Row[]): string {
  const measures = new Set(rows.filter((row) => !isShare(row)).map(({ measure }) => measure));
  const titles = [...measures].map((measure) => measure[0]!.toUpperCase() + measure.slice(1));
  const lines = [...new Set(rows.map(({ workload }) => workload))].flatMap((workload) => {
    const own = rows.filter((row) => row.workload === workload);
    return Object.keys(figuresOf(own[0]!)).map((proxy, at) => {
      const cell = (row: Row): string => String(figuresOf(row)[proxy]);
      const counts = own.filter((row) => !isShare(row)).map(cell);
      return [at === 0 ? workload : "", proxy, ...counts, own.filter(isShare).map(cell).join(", ")];
    });
  });
  const header = [
    ["Case", "Proxy", ...titles, "Shares, %"],
    ["---", "---", ...titles.map(() => "--:"), "---"],
  ];
  return [...header, ...lines].map((line) => `| ${line.join(" | ")} |`).join("\n");
}

/** Formats the figures of Quorate and its peers as a Markdown table. */
import { type Row, figure } from "./row.ts";

/** Up to this factor, a difference is within the noise of a shared machine. */
const TIE = 1.25;

/** How many times better `value` is than `other`. A rate is better when it is higher, everything else when it is lower. */
export function advantage(measure: string, value: number, other: number): number {
  return /\/s\b/.test(measure) ? value / other : other / value;
}

/** The figures of a row, by system. */
export function figuresOf({ ours, etcd, others }: Row): Readonly<Record<string, number>> {
  return { Quorate: ours, ...(etcd !== undefined && { etcd }), ...others };
}

/** One system's figure, in bold if it is clearly better than all others of the row. */
export function cellOf(row: Row, system: string): string {
  const { [system]: value, ...rest } = figuresOf(row);
  if (value === undefined) return "–";
  const others = Object.values(rest);
  const isBest = others.length > 0 && others.every((other) => advantage(row.measure, value, other) > TIE);
  return isBest ? `**${figure(value)}**` : figure(value);
}

/** A table with a column for each system. The variants of Quorate come first. */
export function comparisonTable(rows: readonly Row[]): string {
  const isPeer = (system: string): number => Number(!system.startsWith("Quorate"));
  const systems = [...new Set(rows.flatMap((row) => Object.keys(figuresOf(row))))].sort((a, b) => isPeer(a) - isPeer(b));
  const lines = rows.map((row, at) => [
    rows[at - 1]?.workload === row.workload ? "" : row.workload,
    row.measure,
    ...systems.map((system) => cellOf(row, system)),
  ]);
  return figureTable(systems, lines);
}

/** @param lines each has the workload, the measure, and a cell for each system */
export function figureTable(systems: readonly string[], lines: readonly (readonly string[])[]): string {
  const header = [
    ["Workload", "Measure", ...systems],
    ["---", "---", ...systems.map(() => "--:")],
  ];
  return [...header, ...lines].map((line) => `| ${line.join(" | ")} |`).join("\n");
}

/** Formats the workload `breadth`, with a line for each operation. */
import { type Row, figure } from "../row.ts";
import { MEASURES } from "./measured-member.ts";

/** The column of a row with the figure at the smaller size. */
export const SMALLER = "a tenth of the size";
/** Separates the operation from its sizes in the workload of a row. */
export const BEFORE_SIZES = "; ";

const isCommon = ({ measure }: Row): boolean => (MEASURES as readonly string[]).includes(measure);

function cellOf({ ours, others }: Row): string {
  const both = [others![SMALLER]!, ours].map((value) => (Number.isInteger(value) ? value.toLocaleString("en-US") : figure(value)));
  return [...new Set(both)].join(" → ");
}

/** A Markdown table in which each cell has the figures of both sizes. */
export function breadthTable(rows: readonly Row[]): string {
  let lastSizes: string | undefined;
  const lines = [...new Set(rows.map(({ workload }) => workload))].map((workload) => {
    const own = rows.filter((row) => row.workload === workload);
    const [operation, sizes] = workload.split(BEFORE_SIZES);
    const common = MEASURES.map((measure) => own.filter((row) => row.measure === measure).map(cellOf)[0] ?? "–");
    const rest = own.filter((row) => !isCommon(row)).map((row) => `${row.measure}: ${cellOf(row)}`);
    const heading = sizes === lastSizes ? "" : sizes;
    lastSizes = sizes;
    return [heading, `\`${operation}\``, ...common, rest.join(", ")];
  });
  const header = [
    ["Sizes", "Operation", ...MEASURES, "Other"],
    ["---", "---", ...MEASURES.map(() => "--:"), "---"],
  ];
  return [...header, ...lines].map((line) => `| ${line.join(" | ")} |`).join("\n");
}

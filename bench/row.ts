/** A row of the result: a measurement of Quorate and of etcd, and the target. */

export interface Target {
  /** Whether the target applies to the ratio (Quorate divided by etcd) or to Quorate's own figure. */
  readonly of: "ratio" | "ours";
  readonly atLeast?: number;
  readonly atMost?: number;
}

export interface Row {
  readonly workload: string;
  /** What was measured, with its unit. */
  readonly measure: string;
  readonly ours: number;
  /** Undefined without etcd, or if it has no such measurement. */
  readonly etcd: number | undefined;
  /** The figures of further systems, such as Redis, by the title of their column. */
  readonly others?: Readonly<Record<string, number>>;
  readonly target?: Target;
}

/** A row with the name of its workload on the command line. */
export type NamedRow = Row & { readonly name: string };

/** How a run was made. */
export interface Setup {
  /** The arguments of `npm run bench`. */
  readonly command: string;
  readonly machine: string;
  /** Of Node and of the peers that are installed, by name. */
  readonly versions: Readonly<Record<string, string | undefined>>;
  readonly rounds: number;
  readonly seconds: number;
}

/** What `--json` writes: the rows of one run, and how it was made. */
export interface Run extends Setup {
  readonly rows: readonly NamedRow[];
  /** If it was completed with the rows of runs with other setups: these, each with the workloads that it provides. */
  readonly others?: readonly Setup[];
}

/** The setups of all rows of a run. */
export function setupsOf({ rows: _, others = [], ...own }: Run): Setup[] {
  return [own, ...others];
}

/** Prints progress messages while a workload runs. */
export type Progress = (text: string) => void;

/** Formats a number with as many digits as the precision of the measurement justifies. */
export function figure(value: number): string {
  if (!Number.isFinite(value)) return "-";
  if (value === 0 || value >= 999.5) return Math.round(value).toLocaleString("en-US");
  return value.toPrecision(3);
}

export function verdict(row: Row): { ratio: string; target: string; reached: string } {
  const ratio = row.etcd === undefined ? undefined : row.ours / row.etcd;
  const ratioText = ratio === undefined ? "-" : `${ratio.toFixed(2)}×`;
  if (row.target === undefined) return { ratio: ratioText, target: "", reached: "" };
  const { of, atLeast, atMost } = row.target;
  const unit = of === "ratio" ? "×" : "";
  const target = atLeast === undefined ? `≤ ${atMost}${unit}` : `≥ ${atLeast}${unit}`;
  const value = of === "ratio" ? ratio : row.ours;
  if (value === undefined) return { ratio: ratioText, target, reached: "no etcd" };
  const reached = value >= (atLeast ?? -Infinity) && value <= (atMost ?? Infinity);
  return { ratio: ratioText, target, reached: reached ? "reached" : "MISSED" };
}

/** The rows as a Markdown table. @param other what was measured beside Quorate. The targets apply only beside etcd */
export function table(rows: readonly Row[], other = "etcd"): string {
  const withTargets = other === "etcd";
  const lines = [["workload", "measure", "quorate", other, "ratio", ...(withTargets ? ["target", ""] : [])]];
  const hasOthers = rows.some(({ others }) => others !== undefined);
  if (hasOthers) lines[0]!.push("others");
  for (const row of rows) {
    const { ratio, target, reached } = verdict(row);
    const figures = [figure(row.ours), row.etcd === undefined ? "-" : figure(row.etcd), ratio];
    lines.push([row.workload, row.measure, ...figures, ...(withTargets ? [target, reached] : [])]);
    if (hasOthers)
      lines.at(-1)!.push(
        Object.entries(row.others ?? {})
          .map(([name, value]) => `${name}: ${figure(value)}`)
          .join("; "),
      );
  }
  const widths = (lines[0] as string[]).map((_, column) => Math.max(...lines.map((line) => (line[column] ?? "").length)));
  const print = (line: readonly string[]): string => `| ${line.map((cell, n) => cell.padEnd(widths[n] ?? 0)).join(" | ")} |`;
  const rule = `|${widths.map((width) => "-".repeat(width + 2)).join("|")}|`;
  return [print(lines[0] as string[]), rule, ...lines.slice(1).map(print)].join("\n");
}

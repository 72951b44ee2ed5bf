/**
 * A line chart, drawn as SVG, with its current values as text. Pointing at one chart, also with the arrow keys, shows the values of all charts
 * at that time.
 */
import { signal } from "@preact/signals";
import { RETENTION_MS } from "./member-metrics.ts";
import { duration } from "../units.ts";

export interface Series {
  /** Empty if the chart has only one series. */
  readonly name: string;
  /** Oldest first. undefined: nothing was measured. */
  readonly values: readonly (number | undefined)[];
}

interface ChartProps {
  readonly title: string;
  /** Time of each value, in milliseconds. */
  readonly times: readonly number[];
  readonly series: readonly Series[];
  /** Formats a value for display. */
  readonly formatValue: (value: number) => string;
}

const WIDTH = 400;
const HEIGHT = 90;
/** Shortest time span on the x axis. With less data than that, the lines start at the right. */
const SPAN_MIN_MS = 20_000;

/** Part of the width that an arrow key moves the pointer. */
const STEP = 0.05;

/** Position of the pointer in a chart, from 0 (left) to 1 (right). undefined: outside. */
const pointed = signal<number | undefined>(undefined);

export function Chart({ title, times, series, formatValue }: ChartProps) {
  const largest = Math.max(0, ...series.flatMap(({ values }) => values.filter((value) => value !== undefined)));
  const end = times.at(-1) ?? 0;
  const span = Math.min(RETENTION_MS, Math.max(SPAN_MIN_MS, end - (times[0] ?? 0)));
  const x = (ms: number): number => WIDTH * (1 - (end - ms) / span);
  const y = (value: number): number => HEIGHT - 2 - (largest === 0 ? 0 : (value * (HEIGHT - 4)) / largest);
  const at = pointed.value === undefined ? times.length - 1 : nearest(times, end - span * (1 - pointed.value));
  const labels = series.map(({ name, values }) => ({ name, text: values[at] === undefined ? "–" : formatValue(values[at]) }));
  const summary = labels.map(({ name, text }) => `${name} ${text}`.trim()).join(", ");
  return (
    <figure class="chart" data-chart={title}>
      <figcaption>
        {title}
        {labels.map(({ name, text }, n) => (
          <span key={name} class={`series s${n}`}>
            {name} <strong>{text}</strong>
          </span>
        ))}
      </figcaption>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}: ${summary}, maximum ${formatValue(largest)}`}
        onPointerMove={({ offsetX, currentTarget }) => (pointed.value = offsetX / currentTarget.clientWidth)}
        onPointerLeave={() => (pointed.value = undefined)}
        tabIndex={0}
        onKeyDown={(event) => {
          const step = { ArrowLeft: -STEP, ArrowRight: STEP }[event.key];
          if (step === undefined) return;
          event.preventDefault();
          pointed.value = Math.min(1, Math.max(0, (pointed.value ?? 1) + step));
        }}
        onBlur={() => (pointed.value = undefined)}
      >
        <path class="grid" d={`M0 1H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT - 1}H${WIDTH}`} />
        {series.map(({ name, values }, n) => {
          const points = values.flatMap((value, m) => (value === undefined ? [] : [`${x(times[m]!).toFixed(1)},${y(value).toFixed(1)}`]));
          return <polyline key={name} class={`s${n}`} points={points.join(" ")} />;
        })}
        {pointed.value !== undefined && times[at] !== undefined && <path class="pointer" d={`M${x(times[at]).toFixed(1)} 0V${HEIGHT}`} />}
      </svg>
      <p aria-hidden="true">
        <small>{duration(Math.round(span / 1_000))} ago</small>
        <small>{times.length === 0 ? "" : `max ${formatValue(largest)}`}</small>
        <small>{pointed.value === undefined ? "now" : `${duration(Math.round((end - (times[at] ?? end)) / 1_000))} ago`}</small>
      </p>
    </figure>
  );
}

/** @returns the index of the time closest to `wanted` */
function nearest(times: readonly number[], wanted: number): number {
  return times.reduce((best, ms, at) => (Math.abs(ms - wanted) < Math.abs(times[best]! - wanted) ? at : best), 0);
}

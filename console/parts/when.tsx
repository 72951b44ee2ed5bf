/** Timestamps in the user's local time. */

const ZONE = new Intl.DateTimeFormat("en-GB", { timeZoneName: "short" });

interface WhenProps {
  /** Milliseconds since 1970. */
  readonly ms: number;
  /** Whether to name the zone, beside something that has another one. */
  readonly hasZone?: boolean;
}

/** The exact time is a tooltip, for comparison with logs. */
export function When({ ms, hasZone = false }: WhenProps) {
  const exact = new Date(ms).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {timeText(ms)}
      {hasZone && ` ${ZONE.formatToParts(ms).find(({ type }) => type === "timeZoneName")!.value}`}
    </time>
  );
}

/** @returns the time, and its day unless that is today */
export function timeText(ms: number, nowMs = Date.now()): string {
  const [date, now] = [new Date(ms), new Date(nowMs)];
  const time = date.toLocaleTimeString("en-GB");
  return date.toDateString() === now.toDateString() ? time : `${date.toLocaleDateString("sv")} ${time}`;
}

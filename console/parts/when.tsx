/** Timestamps in the user's local time. */

interface WhenProps {
  /** Milliseconds since 1970. */
  readonly ms: number;
}

/** The exact time is a tooltip, for comparison with logs. */
export function When({ ms }: WhenProps) {
  const exact = new Date(ms).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {timeText(ms)}
    </time>
  );
}

/** @returns the time, and its day unless that is today */
export function timeText(ms: number, nowMs = Date.now()): string {
  const [date, now] = [new Date(ms), new Date(nowMs)];
  const time = date.toLocaleTimeString("en-GB");
  return date.toDateString() === now.toDateString() ? time : `${date.toLocaleDateString("sv")} ${time}`;
}

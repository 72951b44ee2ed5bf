/** The full incident report, which has the problems of services, jobs and queues. The header keeps it up to date. */
import { signal as valueSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Incident } from "../../../diagnosis/incident.ts";
import { send } from "../../api.ts";
import { token } from "../../state.ts";
import { type Polled, usePoll } from "../poll.ts";

/** The report scans services and queues, so it is read less often than the brief one. */
const EVERY_MS = 10_000;

export const fullReport = valueSignal<Polled<Incident>>({});
token.subscribe(() => (fullReport.value = {}));
const refreshes = valueSignal(0);

/** @throws QuorateError */
export const readFullReport = (signal?: AbortSignal): Promise<Incident> => send({ method: "GET", path: "/v1/incident" }, signal);

/** Reads the report now, instead of at the next interval. */
export function refreshReport(): void {
  refreshes.value++;
}

/** Updates `fullReport` while the calling component is shown. */
export function useReportPolling(): void {
  const polled = usePoll(readFullReport, EVERY_MS, "", refreshes.value);
  useEffect(() => void (fullReport.value = polled), [polled.value, polled.error]);
}

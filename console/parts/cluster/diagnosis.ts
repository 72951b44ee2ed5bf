/** The verdict of `quorate doctor`, from the incident reports of all members that this browser reaches. The header keeps it up to date. */
import { signal as valueSignal } from "@preact/signals";
import { type Diagnosis, diagnose, withVerdict } from "../../../diagnosis/diagnosis.ts";
import type { Incident } from "../../../diagnosis/incident.ts";
import { isTransient } from "../../../core/recipes/retry.ts";
import { MEMBER_LIST, addressesOf, isLeaderless, probeMembers, send } from "../../api.ts";
import { STORE } from "../../base.ts";
import { token } from "../../state.ts";
import { usePoll } from "../poll.ts";
import { SharedPoll } from "../shared-poll.ts";
import type { MemberInfo } from "./cluster.ts";

const PROBE_MS = 1_000;
const EVERY_MS = 1_000;
/** Time to wait for the other reports after the first. A member takes a second to give up on a silent peer. */
const OTHERS_MS = 1_500;
/** Timeout if nothing responds. */
const WAIT_MS = 5_000;

/** undefined: no member has given a report, for example because the user has not signed in. */
export const diagnosis = valueSignal<Diagnosis | undefined>(undefined);
token.subscribe(() => (diagnosis.value = undefined));

/** A member's own report, with the verdict and the members as `diagnosis` has them. */
export function diagnosed(report: Incident): Incident {
  const found = diagnosis.value;
  return found === undefined ? report : withVerdict({ ...report, members: found.members, seenBy: found.seenBy }, found);
}

interface Finding {
  readonly diagnosis?: Diagnosis;
  readonly hasQuorum: boolean;
}

const sharedPoll = new SharedPoll<Finding>();
let lastMembers: readonly MemberInfo[] = [];

async function pollQuorum(signal: AbortSignal): Promise<boolean> {
  let found: Finding | undefined;
  try {
    found = await sharedPoll.get(`diagnosis ${STORE} ${token.value}`, examine, signal);
    return found.hasQuorum;
  } finally {
    if (!signal.aborted) diagnosis.value = found?.diagnosis;
  }
}

async function examine(signal: AbortSignal): Promise<Finding> {
  const reports = await readReports(signal);
  if (reports.length > 0) {
    const found = diagnose(reports);
    return { diagnosis: found, hasQuorum: found.hasQuorum };
  }
  // The health check needs no credentials, and passes only if a majority confirms a read.
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(WAIT_MS)]);
  return { hasQuorum: (await fetch(`${STORE}/health?exclude=NOSPACE&exclude=CORRUPT`, { signal: bounded })).status !== 503 };
}

async function readReports(signal: AbortSignal): Promise<readonly Incident[]> {
  try {
    ({ members: lastMembers } = await send<{ readonly members: readonly MemberInfo[] }>(MEMBER_LIST, signal));
  } catch (error) {
    if (!isTransient(error)) return []; // the reports would be refused too
  }
  const members = lastMembers;
  const late = new AbortController();
  const bounded = AbortSignal.any([signal, late.signal, AbortSignal.timeout(WAIT_MS)]);
  const urls = members.flatMap((member) => addressesOf(member, members).slice(0, 1));
  // The members' own URLs are useless to a browser behind a proxy or a tunnel.
  const requests = [...new Set([STORE, ...urls])].map(async (at) => ({
    ...(await send<Incident>({ method: "GET", path: "/v1/incident?brief", at }, bounded)),
    receivedAt: Date.now(),
  }));
  Promise.any(requests).then(
    () => setTimeout(() => late.abort(), OTHERS_MS),
    () => {},
  );
  return (await Promise.allSettled(requests)).flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
}

/** What the header says about the connection. `tone` is a CSS class. */
export interface ConnectionState {
  readonly tone: "connecting" | "live" | "leaderless" | "lost";
  readonly text: string;
}

/** Polls the members, which also keeps the list of endpoints up to date. The state is "live" only after quorum was confirmed. */
export function useConnectionState(): ConnectionState {
  const probed = usePoll(probeMembers, PROBE_MS);
  const quorum = usePoll(pollQuorum, EVERY_MS);
  // A member that refuses a request is still reachable.
  if (probed.error !== undefined && isTransient(probed.error)) return { tone: "lost", text: "offline" };
  const hasQuorum = quorum.error === undefined ? quorum.value : undefined;
  if (hasQuorum === false) return { tone: "leaderless", text: "no quorum" };
  if (probed.error === undefined && isLeaderless.value) return { tone: "leaderless", text: "no leader" };
  if (hasQuorum === undefined || (probed.value ?? probed.error) === undefined) return { tone: "connecting", text: "connecting" };
  return diagnosis.value?.isPartitioned === true ? { tone: "leaderless", text: "partition" } : { tone: "live", text: "live" };
}

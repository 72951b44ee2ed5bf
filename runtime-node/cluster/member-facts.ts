/** What the members of a cluster say about themselves: this one, and the others when they are asked. */
import { statfs } from "node:fs/promises";
import type { Clock } from "../../core/replica/clock-port.ts";
import type { MemberStatus } from "../../core/replica/member.ts";
import { type MemberFacts, type SeenFacts, memberFactsIn } from "../../core/replica/member-facts.ts";
import type { Transport } from "../../core/replica/transport-port.ts";

/** A member that has not answered by then counts as one that says nothing. It may be suspended. */
const ANSWER_MS = 1_000;

export interface FactsOptions {
  readonly clock: Clock;
  readonly version: string;
  /** Of the data. */
  readonly directory: string;
  readonly slowestWriteMs: () => number;
  readonly status: () => MemberStatus;
}

export async function ownFacts({ clock, version, directory, slowestWriteMs, status }: FactsOptions): Promise<MemberFacts> {
  const freeBytes = await freeBytesAt(directory);
  const { startedAt, raftIndex, appliedIndex, diskBytes, problems } = status();
  return {
    version,
    startedAt,
    raftIndex,
    appliedIndex,
    diskBytes,
    freeBytes,
    problems,
    slowestWriteMs: Math.round(slowestWriteMs()),
    clockMs: clock.wallMs(),
  };
}

/** @returns null if the system does not tell, or hangs */
async function freeBytesAt(directory: string): Promise<number | null> {
  const late = new Promise<null>((resolve) => void setTimeout(resolve, ANSWER_MS / 2, null).unref());
  const asked = statfs(directory).then(
    ({ bavail, bsize }) => bavail * bsize,
    () => null,
  );
  return Promise.race([asked, late]);
}

/**
 * Asks a member about itself.
 * @param own what this member says about itself @returns undefined if the other one does not answer, or has a release that does not know the question
 */
export async function askFacts(
  id: string,
  { own, ownId, clock, transport }: { own: () => Promise<MemberFacts>; ownId: string; clock: Clock; transport: Pick<Transport, "call"> },
): Promise<SeenFacts | undefined> {
  if (id === ownId) return { ...(await own()), aheadMs: 0, tookMs: 0 };
  const [askedMs, askedWallMs] = [clock.monotonicMs(), clock.wallMs()];
  const said = await transport.call(id, { facts: true }, ANSWER_MS).then(memberFactsIn, () => undefined);
  if (said === undefined) return undefined;
  const tookMs = clock.monotonicMs() - askedMs;
  return { ...said, aheadMs: Math.round(said.clockMs - (askedWallMs + tookMs / 2)), tookMs: Math.ceil(tookMs) };
}

import { beforeEach, describe, expect, test, vi } from "vitest";
import { LocalMember } from "../../test/helpers/local-member.ts";
import { localServices } from "../../test/helpers/local-services.ts";
import { ascii } from "../bytes/bytes.ts";
import { errNoLeader } from "../errors.ts";
import { keysUnder } from "../recipes/requests.ts";
import { LeaderJob } from "./runner.ts";

const NEXT_AT_MS = 1;
const FIRST_RETRY_MS = 250;

/** Lists the calls of its runner. */
class ObservedJob extends LeaderJob {
  readonly calls: string[] = [];
  isFailing = false;
  isStorePaused = false;

  protected begin(): void {
    this.calls.push("begin");
    if (this.isFailing) throw errNoLeader();
  }

  protected reset(): void {
    this.calls.push("reset");
  }

  protected override beforeSleep(): void {
    this.calls.push("beforeSleep");
  }

  protected get nextAtMs(): number {
    return NEXT_AT_MS;
  }

  protected override get isPaused(): boolean {
    return this.isStorePaused;
  }

  override get mayBegin(): boolean {
    return super.mayBegin;
  }

  isConcernedBy(): boolean {
    return false;
  }
}

let member: LocalMember;
let job: ObservedJob;
beforeEach(() => {
  member = new LocalMember();
  job = new ObservedJob(localServices(member), "schedule", keysUnder(ascii("declarations/")));
});

const runDue = () => job.runDue(new AbortController().signal);

function loseLeadership(): void {
  vi.spyOn(member, "status").mockReturnValue({ ...member.status(), leaderId: "1" });
}

describe("with tick, a job", () => {
  test("runs on the leader", () => {
    job.tick();
    expect([job.calls, job.mayBegin, job.dueAtMs]).toEqual([["begin"], true, NEXT_AT_MS]);
  });

  test.each([
    ["is paused", () => void (job.isStorePaused = true)],
    ["is no longer on the leader", loseLeadership],
    ["is drained", () => job.drain()],
    ["is stopped", () => job.stop()],
  ])("that %s is reset once, and begins nothing", (_, change) => {
    job.tick();
    change();
    expect(job.mayBegin).toBe(change === loseLeadership); // which only a tick notices
    job.tick();
    job.tick();
    expect([job.calls, job.mayBegin]).toEqual([["begin", "reset"], false]);
  });

  test("has no deadline while it is paused, and runs again afterwards", () => {
    job.isStorePaused = true;
    job.tick();
    expect(job.dueAtMs).toBeNull();
    job.isStorePaused = false;
    job.tick();
    expect([job.calls, job.dueAtMs]).toEqual([["reset", "begin"], NEXT_AT_MS]);
  });
});

describe("with runDue, a job", () => {
  test("runs only during the call", async () => {
    expect(await runDue()).toBe(NEXT_AT_MS);
    expect([job.calls, job.mayBegin]).toEqual([["begin", "beforeSleep"], false]);
  });

  test("begins nothing after the signal has fired, and is due at once", async () => {
    expect(await job.runDue(AbortSignal.abort())).toBe(member.nowMs);
    expect(job.calls).toEqual(["beforeSleep"]);
  });

  test.each([
    ["paused", () => void (job.isStorePaused = true)],
    ["stopped", () => job.stop()],
  ])("that is %s is only reset", async (_, change) => {
    change();
    await runDue();
    expect(job.calls).toEqual(["reset"]);
  });
});

describe("after an error, a job", () => {
  beforeEach(() => void (job.isFailing = true));

  /** Fails for so long that it is reported as a problem. */
  async function keepFailing(run: () => unknown): Promise<void> {
    for (let n = 0; n < 10; n++) {
      member.advance(60_000);
      await run();
    }
  }

  test("is reset, and begins again after a delay", () => {
    job.tick();
    job.isFailing = false;
    job.tick();
    expect([job.calls, job.dueAtMs]).toEqual([["begin", "reset"], member.nowMs + FIRST_RETRY_MS]);
    member.advance(FIRST_RETRY_MS);
    job.tick();
    expect([job.calls.at(-1), job.dueAtMs]).toEqual(["begin", NEXT_AT_MS]);
  });

  test("does not wait for that delay when an alarm runs it", async () => {
    await runDue();
    job.isFailing = false;
    expect(await runDue()).toBe(NEXT_AT_MS);
  });

  test.each([
    ["tick", 2_000, () => job.tick()],
    ["runDue", 60_000, runDue],
  ])("with %s backs off for at most %i ms", async (_, delayMs, run) => {
    await keepFailing(run);
    expect(job.dueAtMs).toBe(member.nowMs + delayMs);
  });

  test("has a problem until it succeeds", async () => {
    await keepFailing(() => job.tick());
    expect(job.problems.list()).toHaveLength(1);
    job.isFailing = false;
    member.advance(60_000);
    job.tick();
    expect(job.problems.list()).toEqual([]);
  });

  test("forgets its problem and its delay when another member leads", async () => {
    await keepFailing(() => job.tick());
    loseLeadership();
    job.tick();
    expect([job.problems.list(), job.dueAtMs]).toEqual([[], NEXT_AT_MS]);
  });
});

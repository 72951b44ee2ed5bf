/** Clients that increase a number under a lock: they read it with the grant, and release the lock with the commit. */
import type { Outcome, TxnDone } from "../../../../client/tiny.ts";
import { ClientProcess } from "../client-process.ts";
import { type Lab, describe } from "../lab.ts";

const DATA = "/data/updated";

interface Update {
  readonly lockKey: string;
  /** The number and the fence, which makes it unique. */
  readonly value: string;
  readonly outcome: Outcome<TxnDone>;
}

/** Starts the clients. @returns the checks, to call after the run */
export function startLockedUpdates(lab: Lab): () => void {
  const updates: Update[] = [];
  for (const n of [0, 1, 2]) {
    const client = new ClientProcess(lab, `updater${n}`);
    lab.repeat([100, 3_000], () => updateOnce(lab, client, updates));
  }
  return () => checkUpdates(lab, updates);
}

async function updateOnce(lab: Lab, { q, rng, name }: ClientProcess, updates: Update[]): Promise<void> {
  let isCommitted = false;
  const locked = q.withLock("updated", { read: [DATA] }, async (hold, { values }) => {
    const { signal } = hold;
    const value = `${Number.parseInt(values[DATA]?.value ?? "0") + 1} by ${hold.fence}`;
    await lab.time.sleep(rng.hit(0.1) ? rng.int(4_000, 20_000) : rng.int(0, 1_000));
    const txn = hold.txn().put(DATA, value);
    if (rng.hit(0.2)) txn.ifPresent("/data/missing");
    const outcome = await lab.attempt(txn.commitAndRelease(), "staleHolder");
    updates.push({ lockKey: hold.key, value, outcome });
    isCommitted = outcome.kind === "done" && outcome.value.succeeded;
    if (isCommitted && lab.now < hold.validUntil)
      lab.report.check("release-outcome", !signal.aborted, `${name} wrote ${value}, but: ${String(signal.reason)}`);
  });
  const outcome = await lab.attempt(locked, "sessionLost");
  if (isCommitted) lab.report.check("release-outcome", outcome.kind === "done", `${name} committed, but withLock ${describe(outcome)}`);
}

function checkUpdates(lab: Lab, updates: readonly Update[]): void {
  const writes = lab.writes(DATA);
  for (const [at, { value }] of writes.entries())
    lab.report.check("guarded-writes", Number.parseInt(value) === at + 1, `update ${at + 1} wrote ${value}`);
  const releases = lab.writes("/quorate/locks/updated/").filter(({ type }) => type === "delete");
  for (const { lockKey, value, outcome } of updates) {
    const write = writes.find((one) => one.value === value);
    const reported = outcome.kind === "done" && outcome.value.succeeded ? outcome.value.revision : undefined;
    if (outcome.kind !== "unknown")
      lab.report.check("true-outcome", write?.revision === reported, `${value} has revision ${write?.revision}: ${describe(outcome)}`);
    if (write === undefined) continue;
    const isAtomic = releases.some(({ key, revision }) => key === lockKey && revision === write.revision);
    lab.report.check("release-outcome", isAtomic, `revision ${write.revision} wrote ${value} without releasing the lock`);
  }
}

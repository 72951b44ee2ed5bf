/**
 * Replaces the state of a namespace with a snapshot from `quorate snapshot save` or from another namespace. It is streamed into staging
 * tables while the store keeps serving. Once verified, they are swapped in with the lease deadlines in one transaction.
 *
 * The new revision exceeds all revisions of both states, so that fencing tokens are not reused. Older revisions count as compacted. The
 * namespace keeps its IDs. If the snapshot is its own, it also keeps its users and revocations (kept-access.ts).
 */
import { createHash } from "node:crypto";
import { RestoredSubjects } from "../adapters/durable-object-storage/restored-subjects.ts";
import { RestoredVersions, adoptRestored, dropRestored } from "../adapters/durable-object-storage/restored-versions.ts";
import { SqlLeaseDeadlines } from "../adapters/durable-object-storage/sql-lease-deadlines.ts";
import { SqlStateStorage } from "../adapters/durable-object-storage/sql-state-storage.ts";
import {
  RECIPE_KEYS,
  type RestoredJobs,
  type RestoredJobsOptions,
  planRestoredJobs,
  restoreCommandOf,
} from "../core/leader/restored-jobs.ts";
import { errTooManyRequests, errUnsupported } from "../core/errors.ts";
import type { AuthState } from "../core/store/auth/auth-state.ts";
import type { Command } from "../core/store/command.ts";
import { type RevisionRaise, raised } from "../core/store/snapshot/restored-revision.ts";
import { type SinkFactory, readSnapshotInto } from "../core/store/snapshot/snapshot-reader.ts";
import { unsealing } from "../core/store/snapshot/snapshot-seal.ts";
import type { StateMachine } from "../core/store/state-machine.ts";
import { restoredKey } from "../core/tokens/restored-key.ts";
import { forgetLastBackup } from "./backups.ts";
import { clock, randomId } from "./host.ts";
import { commandsToKeep, readAccess } from "./kept-access.ts";
import { keysIn, openState } from "./stored-state.ts";
import { markCreated } from "./member-metadata.ts";
import type { Administered } from "./administered.ts";

export interface Replaced {
  /** Revision in the snapshot. */
  readonly revisionBefore: number;
  readonly revision: number;
  readonly keys: number;
  readonly hash: number;
  readonly jobs: RestoredJobs;
}

/** Storages into which a snapshot is being read. */
const busy = new WeakSet<DurableObjectStorage>();

/** Whether a snapshot is being read into a storage. */
export const isBeingReplaced = (storage: DurableObjectStorage): boolean => busy.has(storage);

/**
 * @param raise gives the lowest new revision. A bump of 0 keeps the history, unless the namespace already has a higher revision
 * @param isCopy decides from the cluster ID in the snapshot whether to pause its jobs
 * @throws QuorateError malformed, unknownSnapshot, unsupported or tooManyRequests. Nothing has changed then
 */
export async function replaceState(
  file: AsyncIterable<Uint8Array>,
  raise: RevisionRaise,
  administered: Administered,
  isCopy: (clusterId: string) => Promise<boolean> = async () => false,
): Promise<Replaced> {
  const { storage } = administered;
  if (busy.has(storage)) throw errTooManyRequests();
  busy.add(storage);
  try {
    return await replace(file, raise, administered, isCopy);
  } finally {
    busy.delete(storage);
    dropRestored(storage.sql);
  }
}

async function replace(
  file: AsyncIterable<Uint8Array>,
  raise: RevisionRaise,
  administered: Administered,
  isCopy: (clusterId: string) => Promise<boolean>,
): Promise<Replaced> {
  const { member, storage, onReplacing, onReplaced } = administered;
  const { replica } = member;
  let stores = 0;
  const sinkOf: SinkFactory<ReturnType<RestoredVersions["finish"]>> = (options) => {
    if (stores++ > 0) throw errUnsupported("the snapshot contains namespaces: save and restore each one alone");
    return new RestoredVersions(storage.sql, options, raise.bump === 0 && replica.store.revision <= options.revision);
  };
  const read = await readSnapshotInto(unsealing(file, createHash("sha256")), sinkOf, false, new RestoredSubjects(storage.sql));
  const { header, versions, leases, sessions, subjects, auth: savedAuth } = read;
  const { revision: revisionBefore, clockMs, rules, index } = header;
  const jobOptions = { revision: revisionBefore, isCopy: await isCopy(header.clusterId) };
  const [seen, appliedIndex] = [replica.store.revision, replica.status().appliedIndex];
  member.halt();
  onReplacing();
  try {
    const jobs = storage.transactionSync(() => {
      const kept = header.clusterId === replica.clusterId ? readAccess(storage) : undefined;
      const auth = kept === undefined ? savedAuth && withRestoredKey(savedAuth) : kept.auth;
      adoptRestored(storage);
      const state = new SqlStateStorage(storage);
      state.load();
      state.versions.setTotals(versions);
      const revision = Math.max(raised(revisionBefore, raise), seen > revisionBefore ? seen + 1 : 0);
      if (revision > revisionBefore) state.versions.raiseRevision(revision);
      state.leases.adopt(leases);
      state.sessions.adopt(sessions);
      state.subjects.adopt(subjects);
      // Alarms are dropped, because they refer to members and disks of the previous cluster.
      state.save({ appliedIndex: Math.max(appliedIndex, index), clockMs, alarms: [], auth, rules });
      const restored = openState(storage);
      if (kept !== undefined) for (const command of commandsToKeep(kept, restored)) apply(restored, command);
      startLeases(new SqlStateStorage(storage));
      forgetLastBackup(storage.sql);
      markCreated(storage.sql);
      void storage.setAlarm(clock.wallMs());
      return prepareJobs(restored, jobOptions);
    });
    await storage.sync();
    const after = openState(storage);
    return { revisionBefore, revision: after.revision, keys: after.keyCount(), hash: after.hash(), jobs };
  } finally {
    onReplaced();
  }
}

/** @param auth the users and roles of another store, which must not accept the tokens of this one */
function withRestoredKey(auth: string): string {
  const state = JSON.parse(auth) as AuthState;
  return state.tokenKey === undefined ? auth : JSON.stringify({ ...state, tokenKey: restoredKey(state.tokenKey, randomId()) });
}

/** Call it in the transaction that swaps the state in, so that no alarm finds the jobs of a copy running. */
function prepareJobs(state: StateMachine, options: RestoredJobsOptions): RestoredJobs {
  const jobs = planRestoredJobs(keysIn(state, RECIPE_KEYS), options);
  if (jobs.writes.length > 0) apply(state, restoreCommandOf(jobs, state.auth));
  return jobs;
}

function apply(state: StateMachine, command: Command): void {
  const write = (): void => {
    const outcome = state.apply(command, { index: state.appliedIndex + 1, term: 1 });
    if (!outcome.ok) throw outcome.error;
  };
  state.within((work) => work(), write);
}

/** Gives each lease its full TTL or the remaining time in the snapshot, like a new leader. */
function startLeases(state: SqlStateStorage): void {
  state.load();
  const [deadlines, now] = [new SqlLeaseDeadlines(state.tables), clock.wallMs()];
  for (const { id, ttlSeconds, remainingMs, v2 } of state.leases.all()) {
    const whole = ttlSeconds * 1000;
    deadlines.set(id, v2 === null ? now + Math.min(whole, remainingMs ?? whole) : Math.max(now, v2.expiresAt));
  }
}

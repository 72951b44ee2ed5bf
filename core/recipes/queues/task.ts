/**
 * Tasks: an operator specifies what to do, and workers report their progress. A report expires with the worker's lease. If that happens
 * before the worker has finished, a second key still shows that it existed, and the worker counts as lost.
 *
 *     /quorate/tasks/<name>/spec             what to do
 *     /quorate/tasks/<name>/p/<worker>       progress of a worker, on its lease; without a lease once it has finished
 *     /quorate/tasks/<name>/w/<worker>       shows that the worker has reported
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errBadField, errConflict } from "../../errors.ts";
import type { KeyRange, KeyValue, LeaseId, TxnRequest, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext, Store } from "../client-port.ts";
import { type LastSeen, remember } from "../last-seen.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";
import { putAt } from "../put-at.ts";
import { commit, isCompacted, readKeys } from "../retry.ts";
import { untilReachable } from "../unlimited-wait.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import { type Duration, optionalMs } from "../durations.ts";
import { LatestWrite, type Swap } from "../latest-write.ts";
import type { WaitOptions } from "../locks/acquisition.ts";
import { within } from "../scope.ts";
import { errForeignValue, objectIn } from "../stored.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { untilEvent } from "../until-event.ts";

const KIND = "tasks";
const NOTE_CHARS_MAX = 1_000;

/** Revisions of the reports of this client, so that the next one takes one request. */
const lastReport: LastSeen<number> = new WeakMap();
/** The reports that each client is sending, by their keys. */
const openReports = new WeakMap<Store, Map<Bytes, LatestWrite>>();

export interface Progress {
  /** `done` and `failed` mean that the task has ended. */
  state: "running" | "done" | "failed";
  /** From 0 to 100. */
  percent?: number | undefined;
  /** Any text, up to 1000 characters. */
  note?: string | undefined;
}

export interface WorkerState extends Omit<Progress, "state"> {
  /** Name of the worker. */
  worker: string;
  /** `lost`: its lease ended before it reported `done` or `failed`, or its report is unreadable, as `note` then says. */
  state: Progress["state"] | "lost";
}

/** The specification of a task and the progress of its workers. */
export interface TaskState extends AsOf {
  /** The specification for the workers; null if it is not set. */
  spec: Bytes | null;
  /** Revision of the last change of `spec`; 0: it is not set. */
  modRevision: number;
  /** The last report of each worker. */
  workers: readonly WorkerState[];
}

/**
 * Sets the specification of a task for its workers.
 * @param ifRevision only if it was last changed at this revision; 0: only if it is not set
 * @throws QuorateError `conflict` if it has been changed
 */
export function directTask(context: RecipeContext, name: string, spec: Bytes, ifRevision?: number): Promise<AsOf> {
  return directTaskBy(putAt, context, name, spec, ifRevision);
}

/** Like `directTask`, with the function that writes a value once. */
export async function directTaskBy(
  put: typeof putAt,
  context: RecipeContext,
  name: string,
  spec: Bytes,
  ifRevision?: number,
): Promise<AsOf> {
  const key = keyOf(name, "spec");
  const done = await put(context, key, spec, { ifRevision });
  if (!done.done) throw errConflict("the task has been changed");
  return { revision: done.revision };
}

interface ReportOptions extends CallOptions {
  /** @internal Runs the transaction, so that a server can add the grant of the lease to it. */
  readonly send?: (request: TxnRequest) => Promise<TxnResult & AsOf>;
}

/**
 * Reports the progress of a worker. Once the worker has finished, its report no longer depends on the lease. If reports of
 * one worker overlap, the last one stays.
 * @param progress its `state` defaults to `running`
 * @param lease of the worker, which must still be alive
 * @throws QuorateError `leaseNotFound`; `badField`
 */
export async function reportProgress(
  context: RecipeContext,
  name: string,
  worker: string,
  progress: Partial<Progress>,
  lease: LeaseId,
  options: ReportOptions = {},
): Promise<AsOf> {
  refuseUnknown("reportProgress", options, ["signal", "send"]);
  refuseUnknown("task.report", progress, ["state", "percent", "note"]);
  const { signal, send } = options;
  signal?.throwIfAborted();
  const { state = "running", percent, note } = progress;
  if (!["running", "done", "failed"].includes(state)) {
    throw errBadField("state", `state must be running, done or failed; it is ${JSON.stringify(state)}`);
  }
  if (percent !== undefined && !(percent >= 0 && percent <= 100)) throw errBadField("percent", "percent: must be from 0 to 100");
  if (note !== undefined && note.length > NOTE_CHARS_MAX) throw errBadField("note", `note: must have at most ${NOTE_CHARS_MAX} characters`);
  const value = utf8Encode(JSON.stringify({ state, percent, note }));
  const segment = segmentOf(worker, "worker");
  const key = keyOf(name, `p/${segment}`);
  const on: LeaseId = state === "running" ? lease : "0";
  const [report, marker] = [putOp(key, value, on), putOp(keyOf(name, `w/${segment}`), "" as Bytes)];
  const read = rangeOp(oneKey(key));
  const swap = async (before: number): Promise<Swap> => {
    const writes = before === 0 ? [report, marker] : [report]; // an earlier report has its marker
    // With a compare, because an abandoned attempt may arrive after a newer report and must not undo it.
    const request = txnOf([modifiedAt(key, before)], writes, [read]);
    const result = await (send?.(request) ?? commit(context, request, { signal }));
    const [found] = foundAt(result, 0);
    // If an earlier attempt succeeded, but its response was lost, the report is there.
    const isDone = result.succeeded || (found?.value === value && found.lease === on);
    return { isDone, modRevision: result.succeeded ? result.revision : (found?.modRevision ?? 0) };
  };
  // The reports that a member handles come from different callers, so none may get the outcome of another.
  const open = send === undefined ? openReportsOf(context.store) : undefined;
  const reports = open?.get(key) ?? new LatestWrite(lastReport.get(context.host)?.get(key) ?? 0);
  open?.set(key, reports);
  try {
    return { revision: await reports.write(swap) };
  } finally {
    remember(lastReport, context.host, key, reports.modRevision);
    if (reports.isIdle && open?.get(key) === reports) open.delete(key);
  }
}

function openReportsOf(store: Store): Map<Bytes, LatestWrite> {
  if (!openReports.has(store)) openReports.set(store, new Map());
  return openReports.get(store)!;
}

/** Reads only the specification of a task. */
export async function taskSpec(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<Omit<TaskState, "workers">> {
  const result = await commit(context, txnOf([], [rangeOp(oneKey(keyOf(name, "spec")))]), options);
  const [spec] = foundAt(result, 0);
  return { spec: spec?.value ?? null, modRevision: spec?.modRevision ?? 0, revision: result.revision };
}

/** Reads the specification of a task, and the progress of each worker. */
export async function taskState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<TaskState> {
  refuseUnknown("taskState", options, ["signal", "serializable", "minRevision"]);
  const request = txnOf(
    [],
    [rangeOp(oneKey(keyOf(name, "spec"))), rangeOp(keysUnder(keyOf(name, "p/"))), rangeOp(keysUnder(keyOf(name, "w/")))],
  );
  const result = await commit(context, request, options);
  const [spec] = foundAt(result, 0);
  const [start, marked] = [keyOf(name, "p/").length, keyOf(name, "w/").length];
  const reports = new Map<string, Omit<WorkerState, "worker">>();
  const read = function* (): Steps<WorkerState[]> {
    for (const kv of foundAt(result, 1)) yield void reports.set(kv.key.slice(start), reportIn(kv));
    return yield* converted(foundAt(result, 2), ({ key }): WorkerState => {
      const segment = key.slice(marked);
      return { worker: nameOfSegment(segment as Bytes), ...(reports.get(segment) ?? { state: "lost" }) };
    });
  };
  const workers = await inSlices(context.host, foundAt(result, 2).length, read());
  return { spec: spec?.value ?? null, modRevision: spec?.modRevision ?? 0, workers, revision: result.revision };
}

/** A report that was overwritten by hand must not hide the other workers. */
function reportIn(kv: KeyValue): Omit<WorkerState, "worker"> {
  return (objectIn(kv.value) as Progress | undefined) ?? { state: "lost", note: errForeignValue(kv, "the report of a worker").message };
}

/** Waits at most for `wait`. @returns false if the task has not changed after the revision */
export function taskChange(
  context: RecipeContext,
  name: string,
  after: number,
  options: CallOptions & { wait: Duration },
): Promise<boolean>;
/** Waits for the next change after a revision. Also returns if that history is gone, as after a restore. @throws the signal's reason */
export function taskChange(context: RecipeContext, name: string, after: number, options?: CallOptions): Promise<void>;
export async function taskChange(context: RecipeContext, name: string, after: number, options: WaitOptions = {}): Promise<boolean | void> {
  refuseUnknown("task.whenChanged", options, ["wait", "signal"]);
  const { wait, signal } = options;
  const keys = keysUnder(prefixOf(KIND, name));
  if (wait === undefined) {
    await untilReachable(context, () => readKeys(context, readOf(keys, { keysOnly: true, limit: 1 }), { signal }), { signal });
    return untilEvent(context.store, [keys], after, signal);
  }
  const watch = (over: AbortSignal): Promise<boolean> => untilEvent(context.store, [keys], after, over).then(() => true);
  const isSeen = await within(context.host, [signal], optionalMs(wait, "wait"), watch, () => false);
  // A silent watch proves nothing, because it may not have been connected.
  return isSeen || hasChanged(context, keys, after, { signal });
}

/** Whether the keys differ from those at a revision. Also true if that history is gone. */
async function hasChanged(context: RecipeContext, keys: KeyRange, after: number, options: CallOptions): Promise<boolean> {
  const now = await readKeys(context, readOf(keys, { keysOnly: true }), options);
  if (now.revision <= after) return false;
  if (now.kvs.some(({ modRevision }) => modRevision > after)) return true;
  try {
    const before = await readKeys(context, readOf(keys, { countOnly: true, revision: after }), options);
    return before.count !== now.count;
  } catch (error) {
    if (isCompacted(error)) return true;
    throw error;
  }
}

/** Deletes a task and all its reports. */
export async function deleteTask(context: RecipeContext, name: string): Promise<void> {
  refuseOptions("deleteTask", arguments[2]);
  await commit(context, txnOf([], [deleteOp(keysUnder(prefixOf(KIND, name))), ...recordOps(context)]));
}

/** Deletes the report of a worker. */
export async function forgetWorker(context: RecipeContext, name: string, worker: string): Promise<void> {
  refuseOptions("forgetWorker", arguments[3]);
  const segment = segmentOf(worker, "worker");
  const all = ["p/", "w/"].map((part) => deleteOp(oneKey(keyOf(name, part + segment))));
  await commit(context, txnOf([], [...all, ...recordOps(context)]));
}

function keyOf(name: string, rest: string): Bytes {
  return (prefixOf(KIND, name) + rest) as Bytes;
}

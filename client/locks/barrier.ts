/** Barriers, at which the store waits on behalf of the client. See core/recipes/locks/barrier.ts. */
import { withUnit } from "../../core/recipes/durations.ts";
import { isReason } from "../../core/errors.ts";
import {
  type BarrierWait,
  type CloseOptions,
  type Closing,
  closeBarrier as closeHere,
  errStillClosed,
} from "../../core/recipes/locks/barrier.ts";
import { CLEAN_UP } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { isUnknown, withRetries } from "../../core/recipes/retry.ts";
import { Session, leaseFor } from "../../core/recipes/session/session.ts";
import { type Cancel, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import { runOperation, operationStore, withWaitTimeout } from "../operations/operation.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { deadlineOf, poll, pollOnce } from "../operations/polls.ts";
import { cancellableRequest } from "../operations/cancel-request.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./entry-options.ts";

function pathOf(name: string): string {
  return `/v1/barriers/${segmentOf(name)}`;
}

interface BarrierMessage {
  readonly closed: number;
  readonly lease?: string;
}

/** Closes a barrier, unless it is already closed. @throws QuorateError `badField`, `sessionLost` */
export async function closeBarrier(context: RecipeContext, name: string, options: CloseOptions = {}): Promise<Closing> {
  checkAcquireOptions("barrier.close", options, ["owner"]);
  const store = operationStore(context);
  const { session, ttl, id, owner, signal } = options;
  // Without a session to open, it is a single transaction.
  if (store === undefined || session !== undefined || (ttl === undefined && id === undefined)) return closeHere(context, name, options);
  const own = leaseFor(context, options);
  const path = pathWith(pathOf(name), { id: own.lease, ttl: `${own.ttlSeconds}s`, owner });
  const cancels: Cancel[] = [];
  const close = async (): Promise<Closing> => {
    let sentMs = context.host.monotonicMs();
    const { headers, cancel } = cancellableRequest(context, store);
    cancels.push(cancel);
    const more = { headers, onDequeue: () => void (sentMs = context.host.monotonicMs()) };
    const { closed, lease } = await store.call(callOf<BarrierMessage>("PUT", path, "closed", undefined, more), signal);
    const before = lease === undefined;
    const opened = before ? null : Session.renewedAt(context, own, sentMs);
    if (opened) opened.hasRandomId = id === undefined;
    return { closed, before, session: opened };
  };
  try {
    return await withRetries(context, close, { signal });
  } catch (error) {
    // Nobody would renew the lease, or open the barrier before it expires.
    const mayHaveClosed = isUnknown(error) || (signal?.aborted === true && cancels.length > 0);
    if (id === undefined && mayHaveClosed) {
      await undoUnrenewed(context, own.ttlSeconds, async () => {
        await Promise.all(cancels.map((cancel) => cancel()));
        await context.store.revoke(own.lease, CLEAN_UP);
      });
    }
    throw error;
  }
}

/**
 * Waits until a barrier is open, or was open in the meantime.
 * @throws QuorateError `held` on timeout, with `details.closed` for a further wait; the signal's reason
 */
export function waitAtBarrier(context: RecipeContext, name: string, options: BarrierWait = {}): Promise<void> {
  refuseUnknown("barrier.wait", options, ["wait", "closed", "signal"]);
  return withWaitTimeout(context, options, (given) => waitAt(context, name, given));
}

function waitAt(context: RecipeContext, name: string, options: BarrierWait): Promise<void> {
  return runOperation("waitAtBarrier", [context, name, options], async (store) => {
    let { closed } = options;
    const wait = { untilMs: deadlineOf(context, options.wait), signal: options.signal };
    const request = async (waitMs: number): Promise<BarrierMessage | undefined> => {
      try {
        return await store.call(
          callOf<BarrierMessage>("GET", pathWith(pathOf(name), { wait: withUnit(waitMs), closed }), "closed", undefined, { waitMs }),
          options.signal,
        );
      } catch (error) {
        if (!isReason(error, "held")) throw error;
        closed ??= Number(error.details["closed"]);
        return undefined;
      }
    };
    if (closed === undefined) {
      // Learn the closing first. If a long request broke before that, its repeat could miss an opening and wait for the next closing.
      if (await pollOnce(context, { ...wait, isFirst: true }, () => request(0))) return;
      if (context.host.monotonicMs() >= wait.untilMs) throw errStillClosed(name, closed!);
    }
    const isOpen = await poll(context, wait, request);
    if (isOpen === undefined) throw errStillClosed(name, closed!);
  });
}

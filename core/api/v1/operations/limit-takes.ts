/**
 * Keeps refused takes out of the log. A member first decides on its own state, and proposes only what that would grant. Anything else is
 * answered after a read barrier, like a read.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { type QuorateError, isQuorateError } from "../../../errors.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";
import type { TakeCommand } from "../../../store/command.ts";
import { type TakePlan, formatTaken } from "../../../store/counters/limit-usage.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { ApiReply } from "../../http/exchange.ts";
import type { V1Services } from "../framework/services.ts";
import type { Delivery } from "./counter-commands.ts";

/** The takes of one subject that this member has proposed, and that are not finished. */
interface Proposed {
  count: number;
  tokens: number;
  /** Called when the next of them finishes. */
  readonly waiting: (() => void)[];
}

const proposedByStore = new WeakMap<StoreView, Map<Bytes, Proposed>>();

/** Decides a take. @throws QuorateError as `decideTake` and `Delivery.propose` */
export async function takeOrRefuse(delivery: Delivery<TakeCommand>): Promise<ApiReply> {
  const { call, command } = delivery;
  const { store } = call.services.member;
  let proposed = proposedByStore.get(store);
  if (proposed === undefined) proposedByStore.set(store, (proposed = new Map()));
  for (let isCurrent = false; ;) {
    const repeated = delivery.repeatedReply();
    if (repeated !== undefined) return repeated;
    const plan = planOrError(call.services, command);
    if (!isQuorateError(plan) && plan.next !== null) {
      const { taken, remaining } = plan.verdict;
      const ahead = proposed.get(command.key);
      if (ahead === undefined || ahead.tokens + command.n <= taken + remaining) return proposeCounted(delivery, taken, proposed);
      // Those ahead may get the last tokens. Without waiting for them, a flood would be in the log whenever one token is back.
      await new Promise<void>((resolve) => ahead.waiting.push(resolve));
    } else if (!isCurrent) {
      await call.member.readBarrier();
      isCurrent = true;
    } else {
      const earlier = delivery.checkLocally();
      if (earlier !== undefined) return earlier;
      if (isQuorateError(plan)) throw plan;
      return delivery.format(formatTaken(plan.verdict), store.revision);
    }
  }
}

function planOrError({ member, host }: V1Services, command: TakeCommand): TakePlan | QuorateError {
  try {
    return member.store.counters.planTake(command, Math.max(timestampMs(host), member.store.clockMs));
  } catch (error) {
    if (isQuorateError(error)) return error;
    throw error;
  }
}

async function proposeCounted(delivery: Delivery<TakeCommand>, tokens: number, all: Map<Bytes, Proposed>): Promise<ApiReply> {
  const { key } = delivery.command;
  const proposed = all.get(key) ?? { count: 0, tokens: 0, waiting: [] };
  all.set(key, proposed);
  proposed.count++;
  proposed.tokens += tokens;
  try {
    return await delivery.propose();
  } finally {
    proposed.tokens -= tokens;
    if (--proposed.count === 0) all.delete(key);
    for (const wake of proposed.waiting.splice(0)) wake();
  }
}

/** Queue administration, with one request per operation: state, condition and dead letters. See core/recipes/queues/queue-state.ts. */
import { isReason } from "../../core/errors.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { Gate } from "../../core/recipes/queues/queue-gate.ts";
import type { QueueState, RedriveOptions } from "../../core/recipes/queues/queue-state.ts";
import { runOperation } from "../operations/operation.ts";
import { parseResponse, sendRead, callOf, unless } from "../wire/calls.ts";
import { queuePath } from "./queue-operations.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** The fields that only some kinds of condition have. */
const GATE_FIELDS = { manual: [], size: ["size"], has: ["item"], members: ["group", "size"], key: ["key"] } as const;

interface StateMessage extends QueueState {
  readonly oldestAgeMs: number | null;
}

/** Counts the messages in each state. */
export async function queueState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<QueueState> {
  refuseUnknown("queue.state", options, ["signal", "serializable", "minRevision"]);
  return runOperation("queueState", [context, name, options], async (store) => {
    const { oldestAgeMs: _, ...state } = await sendRead<StateMessage>(store, queuePath(name), "dead", options);
    return state;
  });
}

/** Requeues dead-lettered messages at their original positions, and resets their delivery counts. @returns their number */
export async function redriveDead(context: RecipeContext, name: string, options: RedriveOptions = {}): Promise<number> {
  refuseUnknown("redriveDead", options, ["id", "asOf", "signal"]);
  return runOperation("redriveDead", [context, name, options], async (store) => {
    const { id, signal } = options;
    const dead = `${queuePath(name)}/dead`;
    if (id !== undefined) {
      const call = callOf("POST", `${dead}/${segmentOf(id, "id")}/redrive`, undefined, undefined, {
        ...alwaysRetried(context.host),
        decode: oneIn,
      });
      return unless("keyAbsent", store.call(call, signal), 0);
    }
    const call = callOf<Counted>("POST", `${dead}/redrive`, "count", undefined, alwaysRetried(context.host));
    for (let left = Infinity; ;) {
      try {
        return (await store.call(call, signal)).count;
      } catch (error) {
        // With thousands of messages, a request can time out. The next one continues the work.
        if (!isReason(error, "timeout")) throw error;
        const state = await queueState(context, name, { signal });
        if (state.dead >= left) throw error;
        left = state.dead;
      }
    }
  });
}

interface Counted {
  readonly count: number;
}

function oneIn(body: string): number {
  parseResponse<void>(body);
  return 1;
}

/** Deletes the dead messages. @returns their number */
export async function purgeDead(context: RecipeContext, name: string, options: CallOptions = {}): Promise<number> {
  refuseUnknown("purgeDead", options, ["signal"]);
  return runOperation("purgeDead", [context, name, options], async (store) => {
    const call = callOf<Counted>("DELETE", `${queuePath(name)}/dead`, "count", undefined, alwaysRetried(context.host));
    return (await store.call(call, options.signal)).count;
  });
}

/**
 * Sets the condition of a queue. Names of earlier messages no longer count. If the queue has this condition already, nothing changes: remove
 * it first to start over.
 * @throws QuorateError `badField`; `permissionDenied` unless the caller may read the key or the group
 */
export async function setGate(context: RecipeContext, name: string, gate: Gate): Promise<Gate> {
  refuseOptions("setGate", arguments[3]);
  refuseUnknown<Record<string, unknown>>(`a condition of the kind ${gate.kind}`, gate, [
    "kind",
    "mode",
    "open",
    ...(GATE_FIELDS[gate.kind] ?? []),
  ]);
  return runOperation("setGate", [context, name, gate], (store) =>
    store.call(callOf<Gate>("PUT", conditionPath(name), "kind", gate, alwaysRetried(context.host))),
  );
}

/** Reads the condition of a queue; null if there is none. One that is met is opened first. */
export async function readGate(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<Gate | null> {
  refuseUnknown("condition.get", options, ["signal", "serializable", "minRevision"]);
  return runOperation("readGate", [context, name, options], (store) =>
    unless("keyAbsent", sendRead<Gate>(store, conditionPath(name), "kind", options), null),
  );
}

/** Removes the condition of a queue. */
export async function removeGate(context: RecipeContext, name: string): Promise<void> {
  refuseOptions("removeGate", arguments[2]);
  return runOperation("removeGate", [context, name], (store) =>
    store.call(callOf("DELETE", conditionPath(name), undefined, undefined, alwaysRetried(context.host))),
  );
}

function conditionPath(name: string): string {
  return `${queuePath(name)}/condition`;
}

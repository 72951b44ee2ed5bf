/**
 * Selects the requests that add messages at the leader. Those for a queue with a maximum length all compare one key. Those whose order
 * follows from their due time need one clock.
 */
import { isOrderedByClock } from "../../../../recipes/queues/queue-add.ts";
import { settingsKey } from "../../../../recipes/queues/queue-keys.ts";
import { objectIn } from "../../../../recipes/stored.ts";
import type { Operation, TxnRequest } from "../../../../store/command.ts";
import { readKey } from "../../../../replica/read-keys.ts";
import type { V1Services } from "../../framework/services.ts";
import { messageOf } from "../../framework/wire.ts";

/** Whether a message is added at the leader. */
export function addsAtLeader(services: V1Services, queue: string, message: Parameters<typeof isOrderedByClock>[0]): boolean {
  return isOrderedByClock(message) || isBounded(services, queue);
}

/** Whether a queue has a maximum length, according to local data. */
export function isBounded({ member }: V1Services, queue: string): boolean {
  const settings = readKey(member.store, settingsKey(queue));
  return settings !== undefined && typeof objectIn(settings.value)?.["maxLength"] === "number";
}

/** Whether transactions add such a message. False if they return values, because the reply may then be too large for a peer. */
export function txnsAddAtLeader(services: V1Services, txns: readonly TxnRequest[]): boolean {
  const isAddition = (operation: Operation): boolean => {
    const message = messageOf(operation);
    return message !== undefined && addsAtLeader(services, message.queue, message);
  };
  return txns.some(({ success }) => success.some(isAddition)) && !txns.some(returnsValues);
}

function returnsValues({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some((operation) => {
    if (operation.op === "txn") return returnsValues(operation);
    return operation.op === "range" || (operation.op !== "append" && operation.prevKv);
  });
}

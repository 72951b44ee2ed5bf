/** Selects the requests that add to a queue with a maximum length. They all compare one key, so they run at the leader. */
import { settingsKey } from "../../../../recipes/queues/queue-keys.ts";
import { objectIn } from "../../../../recipes/stored.ts";
import type { Operation, TxnRequest } from "../../../../store/command.ts";
import { readKey } from "../../../read-keys.ts";
import type { V1Services } from "../../framework/services.ts";
import { messageOf } from "../../framework/wire.ts";

/** Whether a queue has a maximum length, according to local data. */
export function isBounded({ member }: V1Services, queue: string): boolean {
  const settings = readKey(member.store, settingsKey(queue));
  return settings !== undefined && typeof objectIn(settings.value)?.["maxLength"] === "number";
}

/** Whether transactions add to such a queue. False if they return values, because the reply may then be too large for a peer. */
export function addsToBounded(services: V1Services, txns: readonly TxnRequest[]): boolean {
  const isAddition = (operation: Operation): boolean => {
    const message = messageOf(operation);
    return message !== undefined && isBounded(services, message.queue);
  };
  return txns.some(({ success }) => success.some(isAddition)) && !txns.some(returnsValues);
}

function returnsValues({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some((operation) => {
    if (operation.op === "txn") return returnsValues(operation);
    return operation.op === "range" || (operation.op !== "append" && operation.prevKv);
  });
}

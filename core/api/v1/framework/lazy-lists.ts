/** Lists with megabytes of values, which hundreds of clients can request concurrently without exhausting the heap. */
import { withPermit } from "../../../recipes/permits.ts";
import { txnOf } from "../../../recipes/requests.ts";
import type { KeyList, Operation, RangeOpResult } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { LazyList, lazyJson, longJson } from "./long-json.ts";
import type { Call } from "./operation.ts";
import type { Steps } from "../../../flow/steps.ts";

/** Executes a range operation at the current revision. A large result is read from the store lazily. */
export function lazyKeys(store: StoreView, range: Operation): { readonly kvs: KeyList; readonly more: boolean } {
  const found = store.readTxn(txnOf([], [range])).responses[0] as RangeOpResult;
  return { kvs: found.kept ?? found.kvs, more: found.more };
}

const CONCURRENT_READS = 2;

/** Lists of up to this many messages do not queue behind longer ones. */
const FEW_MESSAGES = 10;

/**
 * Replies with a queue's messages, which cannot be read lazily. Further reads of that queue wait until the earlier replies fit in the
 * memory budget.
 */
export function countedJson<T>(
  call: Call<{ readonly name: string }, { readonly limit: number }>,
  read: () => Promise<readonly T[]>,
  convert: (item: T) => unknown,
  bytesOf: (item: T) => number,
): Promise<ApiReply> {
  const reply = async (): Promise<ApiReply> => {
    const items = await read();
    const list = new LazyList(items, convert, bytesOf);
    const prepare = function* (): Steps {
      yield items.reduce((sum, item) => sum + bytesOf(item), 0);
    };
    return list.isLong ? longJson(call, { prepare, value: () => list }) : lazyJson(call, list);
  };
  const key = `${call.query.limit > FEW_MESSAGES ? "long" : "short"} list ${call.params.name}`;
  return withPermit(call.services.host, key, reply, { permits: CONCURRENT_READS });
}

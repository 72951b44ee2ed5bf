/** Lists with megabytes of values, for which hundreds of clients may ask at the same time without filling the heap. */
import { withPermit } from "../../../recipes/permits.ts";
import { txnOf } from "../../../recipes/requests.ts";
import type { KeyList, Operation, RangeOpResult } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { LazyList, lazyJson, longJson } from "./long-json.ts";
import type { Call } from "./operation.ts";
import type { Steps } from "../../../flow/steps.ts";

/** Executes a range operation in the present state. Many or large keys stay where the store has them, until each is needed. */
export function keptKeys(store: StoreView, range: Operation): { readonly kvs: KeyList; readonly more: boolean } {
  const found = store.readTxn(txnOf([], [range])).responses[0] as RangeOpResult;
  return { kvs: found.kept ?? found.kvs, more: found.more };
}

const READS_AT_ONCE = 2;

/** Lists of up to so many messages do not wait behind longer ones. */
const FEW_MESSAGES = 10;

/**
 * Replies with messages of a queue, which have to be read as a whole. Further lists of that queue are read only when the member has memory for
 * the replies before them.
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
  const line = `${call.query.limit > FEW_MESSAGES ? "long" : "short"} list ${call.params.name}`;
  return withPermit(call.services.host, line, reply, { permits: READS_AT_ONCE });
}

/** Finds the prefixes whose current keys take most of the space of a store. It checks no permission. */
import { type Bytes, EMPTY, ZERO, prefixEnd, successor } from "../bytes/bytes.ts";
import { DEDUP_PREFIX } from "../recipes/dedup.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import { historyBytes } from "../replica/space/history-budget.ts";
import type { StoreView } from "../store/store-view.ts";

export interface PrefixSize {
  readonly prefix: Bytes;
  readonly bytes: number;
}

/** All sizes are estimates. */
export interface SpaceUsage {
  readonly historyBytes: number;
  /** None of them includes another. */
  readonly prefixes: readonly PrefixSize[];
}

type Pause = () => Promise<void>;

/** The prefix of all recipes. */
const RECIPES = "/quorate/" as Bytes;
/** What takes less than this fraction of the used space is not named. */
export const NAMED_PART = 0.05;
/** How many prefixes and single keys are examined directly below a prefix. */
const CHILDREN_MAX = 200;
/** How many segments a prefix of the user's own keys may have. */
const DEPTH_MAX = 3;
/** Of a prefix of the user's own keys, a longer one is named if that has this fraction of its size. */
const DOMINANT_PART = 0.8;
const SEPARATOR = /(?<=.)[/:]/s;

/** The cost depends on the number of prefixes, which is limited, and not on the number of keys. */
export async function measureSpace(store: StoreView, pause: Pause): Promise<SpaceUsage> {
  const usedBytes = store.sizeInUseBytes();
  const largeUnder = async (parent: Bytes): Promise<PrefixSize[]> =>
    (await childrenOf(store, parent, pause)).filter(({ bytes }) => bytes >= usedBytes * NAMED_PART);
  const narrow = async (found: PrefixSize, depthLeft: number): Promise<PrefixSize> => {
    const children = depthLeft === 0 ? [] : await largeUnder(found.prefix);
    const dominant = children.find(({ bytes }) => bytes >= found.bytes * DOMINANT_PART);
    return dominant === undefined ? found : narrow(dominant, depthLeft - 1);
  };
  const prefixes: PrefixSize[] = [];
  for (const kind of await largeUnder(RECIPES)) {
    const names = kind.prefix === DEDUP_PREFIX ? [] : await largeUnder(kind.prefix);
    const explainsKind = totalOf(names) >= kind.bytes / 2;
    prefixes.push(...(explainsKind ? names : [kind]));
  }
  for (const own of await largeUnder(EMPTY)) if (own.prefix !== RECIPES) prefixes.push(await narrow(own, DEPTH_MAX - 1));
  if (!store.isPersistent) return { historyBytes: historyBytes(store), prefixes };
  // A database would have to read every revision for the exact size.
  const liveBytes = Math.max(totalOf(prefixes), store.estimateSize({ key: ZERO, end: ZERO }).bytes);
  return { historyBytes: Math.max(0, usedBytes - liveBytes - store.counters.subjects.bytes), prefixes };
}

export const totalOf = (parts: readonly { readonly bytes: number }[]): number => parts.reduce((sum, { bytes }) => sum + bytes, 0);

/** The prefixes that are one segment longer than `parent`. A segment ends with a slash or a colon. */
async function childrenOf(store: StoreView, parent: Bytes, pause: Pause): Promise<PrefixSize[]> {
  const children: PrefixSize[] = [];
  const end = parent === EMPTY ? ZERO : prefixEnd(parent);
  let from = parent === EMPTY ? ZERO : parent;
  for (let seen = 0; seen < CHILDREN_MAX; seen++) {
    const [kv] = store.range(readOf({ key: from, end }, { limit: 1, keysOnly: true })).kvs;
    if (kv === undefined) break;
    const separatorAt = kv.key.slice(parent.length).search(SEPARATOR);
    if (separatorAt < 0) {
      from = successor(kv.key);
      continue;
    }
    const prefix = kv.key.slice(0, parent.length + separatorAt + 1) as Bytes;
    children.push({ prefix, bytes: store.estimateSize(keysUnder(prefix)).bytes });
    from = prefixEnd(prefix);
    await pause();
  }
  return children;
}

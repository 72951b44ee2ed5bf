/** Reads keys together with the grant of a lock, or after it with etcd and with long lists of keys. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { decodeText } from "../../core/values/text.ts";
import { errBadField, errSessionLost } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { LockOptions } from "../../core/recipes/locks/lock.ts";
import { foundAt, oneKey, rangeOp, txnOf } from "../../core/recipes/requests.ts";
import { commit } from "../../core/recipes/retry.ts";
import type { Hold } from "../../core/recipes/session/hold.ts";
import type { KeyValue, Operation } from "../../core/store/command.ts";
import { encodeKey } from "../keys/key-names.ts";
import type { Entry } from "../keys/keys.ts";
import type { TypedKey } from "../keys/txn.ts";
import { type KeyValueMessage, keyValueOf } from "../wire/v1-messages.ts";
import type { OperationStore } from "../wire/wire.ts";
import { operationStore } from "../operations/operation.ts";
import { decodeValue, keySource } from "../keys/decode.ts";

type ReadKey = string | TypedKey<never, unknown>;

/** Keys to read with a lock, as text or from `keys.at(key)`: a list, or an object that gives each a name. */
export type LockRead = readonly ReadKey[] | Readonly<Record<string, ReadKey>>;

type EntryOf<Key> = Entry<Key extends TypedKey<never, infer Out> ? Out : string> | null;

/**
 * The entries that were read with a lock, by whole key or by their name in `read`. A key that does not exist has null. Accessing one that
 * is not in `read` throws `badField`. This is a proxy, so spread it before `structuredClone`.
 */
export type LockValues<Read extends LockRead> = Read extends readonly ReadKey[]
  ? { readonly [Key in Read[number] as Key extends string ? Key : string]: EntryOf<Key> }
  : { readonly [Name in keyof Read]: EntryOf<Read[Name]> };

/** Options of a lock that also reads keys. */
export interface LockReadOptions<Read extends LockRead> extends LockOptions {
  /** Up to 128 keys, which are read at one revision once the lock is granted. */
  read: Read;
}

interface NamedKey {
  readonly name: string;
  readonly key: Bytes;
  readonly decode: (value: Bytes) => unknown;
}

/** The server's limit. */
const KEYS_MAX = 128;
/** Proxies refuse URLs from about 8 KB. Longer lists are read with a request of their own. */
const QUERY_CHARS_MAX = 4_000;
/** Properties that promises, serializers and test matchers look up on any object. */
const PROBED = /^(?:then|toJSON|inspect|length|asymmetricMatch|nodeType|tagName|hasAttribute|_isMockFunction)$|^(?:\$\$|@@|__)/;

/** Reads the keys of one acquisition. */
export class LockReader {
  readonly #context: RecipeContext;
  readonly #options: LockOptions;
  readonly #keys: readonly NamedKey[];
  readonly #reads: readonly Operation[];
  /** undefined if the keys are read separately. */
  readonly #query: string | undefined;
  /** What the latest response has carried. */
  #granted: readonly KeyValue[] | undefined;

  /** @throws QuorateError `badField` */
  constructor(context: RecipeContext, read: LockRead, options: LockOptions) {
    this.#context = context;
    this.#options = options;
    this.#keys = parseKeys(read);
    this.#reads = this.#keys.map(({ key }) => rangeOp(oneKey(key)));
    const query = this.#keys.map(({ key }) => `&read=${encodeURIComponent(utf8Decode(key))}`).join("");
    if (operationStore(context) && query.length <= QUERY_CHARS_MAX) this.#query = query;
  }

  /**
   * Checks the permission for a separate read beforehand, if the caller has named the lease. The release after a refused read could
   * otherwise end the hold of another process. Stores check both branches of a transaction, so this loads no value.
   */
  async checkPermission(): Promise<void> {
    const { session, id, signal } = this.#options;
    if (this.#query === undefined && this.#reads.length > 0 && (session ?? id) !== undefined)
      await commit(this.#context, txnOf([], [], this.#reads), { signal });
  }

  /** Returns a store that asks for the values with each request that may be answered with the grant. */
  wrap(store: OperationStore): OperationStore {
    return {
      get seen() {
        return store.seen;
      },
      call: async (call, signal) => {
        if (!this.#query || call.method !== "POST") return store.call(call, signal);
        const response = await store.call({ ...call, path: call.path + this.#query }, signal);
        this.#granted = (response as { readonly values?: readonly KeyValueMessage[] }).values?.map(keyValueOf);
        return response;
      },
    };
  }

  /** Returns the decoded entries by name. @throws QuorateError `badValue`, `permissionDenied`, `sessionLost` */
  async values(hold: Hold): Promise<Record<string, Entry<unknown> | null>> {
    const kvs = new Map((this.#granted ?? (await this.#readSeparately(hold))).map((kv) => [kv.key, kv]));
    const entries = this.#keys.map(async ({ name, key, decode }) => {
      const kv = kvs.get(key);
      return [name, kv === undefined ? null : entryOf(kv, await decodeValue({ decode }, kv.value, () => keySource(key)))] as const;
    });
    return Object.fromEntries(await Promise.all(entries));
  }

  async #readSeparately(hold: Hold): Promise<readonly KeyValue[]> {
    if (this.#reads.length === 0) return [];
    const result = await commit(this.#context, hold.guard(txnOf([], this.#reads)), { signal: this.#options.signal });
    if (!result.succeeded) throw errSessionLost("its key was deleted", { lease: hold.lease });
    return this.#reads.flatMap((_, at) => foundAt(result, at));
  }
}

/** Makes access to a key that was not read an error. It would otherwise look like a key that does not exist. */
export function strictValues(values: object): object {
  return new Proxy(values, {
    get(target, name): unknown {
      if (typeof name === "symbol" || name in target || PROBED.test(name)) return Reflect.get(target, name);
      throw errBadField("read", `${JSON.stringify(name)} was not read with the lock: read has ${JSON.stringify(Object.keys(target))}`);
    },
  });
}

function parseKeys(read: LockRead): NamedKey[] {
  const isList = Array.isArray(read);
  const isTypedKey = typeof (read as { readonly encode?: unknown } | null)?.encode === "function";
  if (isTypedKey || (!isList && Object.prototype.toString.call(read) !== "[object Object]"))
    throw errBadField("read", 'read must be a list of keys, such as ["a"], or an object of them');
  const given = Object.entries(read as Record<string, ReadKey | undefined>);
  if (given.length > KEYS_MAX) throw errBadField("read", `read must have at most ${KEYS_MAX} keys; it has ${given.length}`);
  return given.map(([name, one]) => {
    const { key, decode }: Partial<TypedKey<never, unknown>> = typeof one === "string" ? { key: one, decode: decodeText } : (one ?? {});
    if (!key || !decode) throw errBadField("read", `read[${name}] must be a key that is not empty: text, or the result of keys.at()`);
    return { name: isList ? key : name, key: encodeKey(key), decode };
  });
}

function entryOf({ key, modRevision, createRevision, version, lease }: KeyValue, value: unknown): Entry<unknown> {
  return { key: utf8Decode(key), value, revision: modRevision, created: createRevision, version, lease: lease === "0" ? null : lease };
}

/**
 * Keeps the tokens up to date that targets and subscriptions have recorded.
 *
 * - A revoked token is marked, because its entry in the revocation list expires and the declaration does not.
 * - An expiry that a release before 0.4 has recorded is removed, unless it has passed: what has stopped stays stopped.
 *
 * A request that revokes a token marks it before it replies. The runner covers a request that fails halfway, and a
 * declaration that is written at the same time.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { isReason } from "../errors.ts";
import type { AuthorScope } from "../recipes/push/author.ts";
import { SUBSCRIPTIONS, subscriptionIn } from "../recipes/push/subscription.ts";
import { SECRETS, queueOfSecrets, targetKey } from "../recipes/push/target-keys.ts";
import { jsonValue } from "../recipes/push/target.ts";
import { deleteOp, modifiedAt, oneKey, putOp, txnOf } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyRange, KeyValue, TxnRequest } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import { REVOCATION_LIST } from "../store/revocation-list.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { isTokenRevoked } from "../access/revoked-tokens.ts";
import { readKey, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { contextAs } from "./runner-context.ts";
import { Runner } from "./runner.ts";

/** Each has one key per declaration, which is written with it. */
const LISTS = { subscription: SUBSCRIPTIONS, target: SECRETS };
const PAGE_KEYS = 200;
const EVENTS_BYTES = 64 * 1024;

export class AuthorRunner extends Runner {
  readonly #services: LeaderServices;
  readonly #list: KeyRange;
  readonly #updater: AuthorUpdater;
  /** Of the list and of the revocations; none while the list is empty. */
  #watchers: readonly Watcher[] = [];
  /** Revision at which the list was empty. */
  #emptyAt = 0;

  constructor(services: LeaderServices, kind: keyof typeof LISTS) {
    super(services, kind, LISTS[kind]);
    this.#services = services;
    this.#list = LISTS[kind];
    this.#updater = new AuthorUpdater(services, this.#list);
  }

  isConcernedBy({ kvs }: RevisionRecord): boolean {
    return kvs.some(({ key, version }) => version > 0 && (isInRange(key, REVOCATION_LIST) || isInRange(key, this.#list))) && this.hasAny;
  }

  /** It has no effect outside the store, and must see a revocation before that expires. */
  protected override get isPaused(): boolean {
    return false;
  }

  protected override isIdle({ key }: KeyValue): boolean {
    return !this.#updater.isOutdated(key);
  }

  protected get nextAtMs(): null {
    return null;
  }

  protected begin(): void {
    if (this.isBusy) return;
    if (this.#watchers.length === 0) return this.#start();
    for (const watcher of this.#watchers) {
      const taken = watcher.take(EVENTS_BYTES);
      if (taken === undefined) continue;
      const keys = taken.kind === "events" ? taken.events.map(({ kv }) => kv.key) : undefined;
      if (keys?.every((key) => isInRange(key, this.#list)) && this.hasAny) return this.#run(this.#updater.update(keys));
      this.reset();
      return this.#start();
    }
  }

  protected reset(): void {
    for (const watcher of this.#watchers) watcher.close();
    this.#watchers = [];
  }

  #start(): void {
    const { store } = this.#services.member;
    if (this.#emptyAt === store.revision || !this.hasAny) {
      this.#emptyAt = store.revision;
      return;
    }
    const options = { noPut: false, prevKv: false, startRevision: 0, isBrief: true, onReady: () => this.wake() } as const;
    this.#watchers = [REVOCATION_LIST, this.#list].map((range) =>
      store.watch({ ...range, ...options, noDelete: range === REVOCATION_LIST }),
    );
    this.#run(this.#updater.updateAll());
  }

  #run(work: Promise<void>): void {
    this.track(work.catch((error: unknown) => this.restartAfter(error)));
  }
}

/** Call this after each revocation. Writes that are refused for lack of space are left to the runner. */
export async function updateAuthors(services: LeaderServices): Promise<void> {
  try {
    for (const list of Object.values(LISTS)) await new AuthorUpdater(services, list).updateAll();
  } catch (error) {
    if (!isReason(error, "noSpace")) throw error;
  }
}

class AuthorUpdater {
  readonly #services: LeaderServices;
  readonly #list: KeyRange;
  /** IDs of revoked tokens that are not marked everywhere yet. Their entries may expire before a full store accepts writes again. */
  readonly #revoked = new Set<string>();

  constructor(services: LeaderServices, list: KeyRange) {
    this.#services = services;
    this.#list = list;
  }

  async updateAll(): Promise<void> {
    const outdated: Bytes[] = [];
    for await (const { kvs } of scanKeys(this.#services, this.#list, { limit: PAGE_KEYS, keysOnly: true })) {
      for (const { key } of kvs) if (this.isOutdated(key)) outdated.push(key);
    }
    await this.update(outdated);
    this.#revoked.clear();
  }

  /** @param keys of the list */
  async update(keys: readonly Bytes[]): Promise<void> {
    const { store } = contextAs(this.#services, ROOT);
    for (const key of keys) {
      for (let request; (request = this.#plan(key)) !== undefined;) if ((await store.txn(request)).succeeded) break;
    }
  }

  isOutdated(listed: Bytes): boolean {
    return this.#plan(listed) !== undefined;
  }

  /** undefined if the declaration is up to date. */
  #plan(listed: Bytes): TxnRequest | undefined {
    const { store } = this.#services.member;
    const queue = this.#list === SECRETS ? queueOfSecrets(listed) : undefined;
    const kv = readKey(store, queue === undefined ? listed : targetKey(queue));
    const fields = kv && objectIn(kv.value);
    // Writing a declaration without a user would make root its author.
    if (kv === undefined || !fields?.["token"] || (store.auth.enabled && typeof fields["by"] !== "string")) return undefined;
    const token = this.#updatedToken(fields["token"] as AuthorScope, fields["by"] as string | undefined);
    if (token === undefined) return undefined;
    // Without `since`, a subscription begins at its last write.
    const since = this.#list === SUBSCRIPTIONS ? subscriptionIn(kv)?.since : undefined;
    // A full store lets a value grow a little, but only in a transaction that also deletes. No declaration has this second key.
    const writes = [putOp(kv.key, jsonValue({ ...fields, since, token }), kv.lease), deleteOp(oneKey(`${kv.key}/stopped` as Bytes))];
    return txnOf([modifiedAt(kv.key, kv.modRevision)], writes);
  }

  #updatedToken(token: AuthorScope, by: string | undefined): AuthorScope | undefined {
    const { member, wallMs } = this.#services;
    const { id, derivation = "", exp, revoked } = token;
    if (revoked === true) return undefined;
    if (typeof id === "string" && (this.#revoked.has(id + derivation) || isTokenRevoked(member.store, { ...token, id }, by))) {
      this.#revoked.add(id + derivation);
      return { ...token, revoked: true };
    }
    return exp !== undefined && wallMs() < exp * 1_000 ? { ...token, exp: undefined } : undefined;
  }
}

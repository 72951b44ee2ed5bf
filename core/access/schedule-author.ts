/**
 * Records who wrote a schedule, a push target or a subscription. The cluster runs these with their author's permissions, and any client that
 * may write the key could forge the author. So the server sets the author on every write, in every API. Only administrators may name another
 * user. All three record the scoped token, if there is one, so that revoking it stops them. Targets and subscriptions also record its
 * scope, because they read data for as long as they run. Its expiry stops nothing.
 *
 * The condition of a queue has no author, and is evaluated with the store's rights. So whoever writes it must be able to read what it watches.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { errPermissionDenied } from "../errors.ts";
import { segmentOf } from "../recipes/names.ts";
import type { Author } from "../recipes/push/author.ts";
import { isTargetKey } from "../recipes/push/target-keys.ts";
import { gateIn, watchedBy } from "../recipes/queues/queue-gate.ts";
import { PRIORITY_DEFAULT, isConditionKey, queueKey, visiblePrefix } from "../recipes/queues/queue-keys.ts";
import { keysUnder } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";
import { touchCommand } from "../store/auth/touched-keys.ts";
import type { CommandBody, KeyRange, Operation } from "../store/command.ts";
import { isAdministrator } from "./before-proposing.ts";
import type { Caller } from "./caller.ts";

const PREFIX = "/quorate/schedules/" as Bytes;
const SUBSCRIPTIONS_PREFIX = "/quorate/subscriptions/";
/** Keys of all schedules. */
export const SCHEDULES: KeyRange = keysUnder(PREFIX);

/** The author of a target or a subscription that this caller writes. */
export function authorOf({ user, scope, tokenId, derivation }: Caller, auth: AuthView): Author {
  // Root is known even before authentication is enabled, as the owner of a hosted store is. Its declarations must outlast that step.
  const isKnown = auth.enabled || user === ROOT;
  const by = (isKnown && user) || undefined;
  if (scope === undefined) return { by };
  const token = tokenId === undefined ? {} : { id: tokenId, kid: auth.tokenKey?.id, derivation };
  return { by, token: { allow: scope.entries, ...token } };
}

/**
 * Returns the command with the author in each schedule, target and subscription that it writes.
 * @param isFromRecipe see `ProposalAttributes`. The recipe checks a new condition itself, and opens one for consumers
 * @throws QuorateError permissionDenied for writes whose value cannot be changed, such as those of v2, and for a condition as above
 */
export function withAuthor<B extends CommandBody>(body: B, caller: Caller, auth: AuthView, isFromRecipe = false): B {
  if (!auth.enabled && caller.scope === undefined) return body;
  switch (body.kind) {
    case "put":
      if (isConditionKey(body.key)) checkConditions(body, caller, auth);
      return hasAuthor(body.key) ? { ...body, value: signed(body, caller, auth) } : body;
    case "txn": {
      if (!writesChecked(body.success) && !writesChecked(body.failure)) return body;
      if (!isFromRecipe) checkConditions(body, caller, auth);
      return { ...body, success: allSigned(body.success, caller, auth), failure: allSigned(body.failure, caller, auth) };
    }
    case "append":
      checkConditions(body, caller, auth);
      checkUnsigned(appendedKey(body), caller, auth);
      return body;
    case "v2":
      checkConditions(body, caller, auth);
      if (body.method !== "delete")
        touchCommand(
          body,
          () => [],
          (need, { key }) => need === "write" && checkUnsigned(key, caller, auth),
        );
      return body;
    default:
      return body;
  }
}

const runsWithToken = (key: string): boolean => key.startsWith(SUBSCRIPTIONS_PREFIX) || isTargetKey(key);
/** Whether the server records an author in the value of a key. */
export const hasAuthor = (key: string): boolean => key.startsWith(PREFIX) || runsWithToken(key);
/** A key of the form that an append creates. */
const appendedKey = ({ prefix, suffix }: { readonly prefix: Bytes; readonly suffix: Bytes }): string => `${prefix}0${suffix}`;

/** Whether the caller's values are trusted to name their author. */
function mayNameAuthor(key: string, { user, scope }: Caller, auth: AuthView): boolean {
  return isAdministrator(auth, user ?? "") && (scope === undefined || !runsWithToken(key));
}

/** Checks a write whose value is stored as it is. */
function checkUnsigned(key: string, caller: Caller, auth: AuthView): void {
  if (hasAuthor(key) && (caller.tokenId !== undefined || !mayNameAuthor(key, caller, auth))) throw errPermissionDenied();
}

function checkConditions(body: CommandBody, { user, scope }: Caller, auth: AuthView): void {
  touchCommand(
    body,
    () => [],
    (_, { key }, by) => {
      if (by === undefined || !("value" in by) || !isConditionKey(by.op === "append" ? appendedKey(by) : key)) return;
      const watched = watchedBy(gateIn(by.value));
      if (watched !== undefined && !(auth.permits(user ?? "", "read", watched) && scope?.permits("read", watched) !== false))
        throw errPermissionDenied();
    },
  );
}

const isChecked = (key: string): boolean => hasAuthor(key) || isConditionKey(key);

function writesChecked(operations: readonly Operation[]): boolean {
  return operations.some((one) => {
    if (one.op === "put") return isChecked(one.key);
    if (one.op === "append") return isChecked(appendedKey(one));
    return one.op === "txn" && (writesChecked(one.success) || writesChecked(one.failure));
  });
}

function allSigned(operations: readonly Operation[], caller: Caller, auth: AuthView): Operation[] {
  return operations.map((one): Operation => {
    if (one.op === "put" && hasAuthor(one.key)) return { ...one, value: signed(one, caller, auth) };
    if (one.op === "append") checkUnsigned(appendedKey(one), caller, auth);
    if (one.op !== "txn") return one;
    return { ...one, success: allSigned(one.success, caller, auth), failure: allSigned(one.failure, caller, auth) };
  });
}

/** A value with its author. Anything but an object is returned as it is: it never runs. */
function signed({ key, value }: { readonly key: Bytes; readonly value: Bytes }, caller: Caller, auth: AuthView): Bytes {
  const fields = objectIn(value);
  if (fields === undefined) return value;
  const keepsAuthor = typeof fields["by"] === "string" && mayNameAuthor(key, caller, auth);
  if (runsWithToken(key))
    return keepsAuthor ? value : utf8Encode(JSON.stringify({ ...fields, token: undefined, ...authorOf(caller, auth) }));
  const { queue } = fields;
  const { user, scope, tokenId, derivation } = caller;
  const token = tokenId === undefined ? undefined : { id: tokenId, kid: auth.tokenKey?.id, derivation };
  if (!auth.enabled) return utf8Encode(JSON.stringify({ ...fields, token }));
  const authored = keepsAuthor
    ? { ...fields, token: token === undefined ? fields["token"] : { ...token, user } }
    : { ...fields, by: user, token };
  const mayPut = scope === undefined || (typeof queue === "string" && scope.permits("append", messagesOf(queue)));
  return utf8Encode(
    JSON.stringify(mayPut ? authored : { ...authored, problem: "the token with which it was written does not allow its queue" }),
  );
}

/** Keys of the messages that schedules put into a queue. */
export function messagesOf(queue: string): KeyRange {
  return keysUnder(queueKey(queue, visiblePrefix(PRIORITY_DEFAULT)));
}

/**
 * Whether a user may write a schedule but not its queue. If the author is unknown, that user could have written the schedule to get messages
 * into the queue.
 */
export function couldMisuse(auth: AuthView, name: string, queue: string): boolean {
  if (!auth.enabled) return false;
  const schedule = { key: (PREFIX + segmentOf(name)) as Bytes, end: EMPTY };
  return auth.userNames().some((user) => auth.permits(user, "write", schedule) && !auth.permits(user, "append", messagesOf(queue)));
}

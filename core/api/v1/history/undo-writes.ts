/** The writes of an undo: validating them against config schemas, and applying them in as few transactions as the request limit allows. */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { checkValues, configPrefix, keyIn, schemaIn, schemaKey } from "../../../recipes/config/config.ts";
import { isName, nameOfKey } from "../../../recipes/names.ts";
import { deleteOp, modifiedAt, oneKey, putOp, txnOf } from "../../../recipes/requests.ts";
import type { CommandSession, KeyValue, Operation, TxnResult } from "../../../store/command.ts";
import { readKey } from "../../../replica/read-keys.ts";
import { MemberStore } from "../../../local-store/member-store.ts";
import { type ConditionHeaders, conditionsOf } from "../framework/conditions.ts";
import type { Call } from "../framework/operation.ts";
import { withSchemaCheck } from "../operations/config/schema-checks.ts";
import { KEYS_MAX } from "./differences.ts";

/** Keys read per time slice. */
const SLICE_KEYS = 256;

export type UndoCall = Call<unknown, unknown, Pick<ConditionHeaders, "quorate-guard">, { readonly dryRun: boolean }>;

/** A key to restore. Its former value is read only when it is written, because all values together may not fit in memory. */
export interface UndoWrite {
  readonly key: Bytes;
  /** Revision of the last change; 0: the key does not exist. */
  readonly modRevision: number;
  /** Size of the key and its former value. */
  readonly bytes: number;
}

/** Groups writes into transactions of at most `bytesMax` each. A larger write gets its own. */
export function transactionsOf<W extends UndoWrite>(writes: readonly W[], bytesMax: number): W[][] {
  const transactions: W[][] = [];
  let bytes = Infinity;
  for (const write of writes) {
    if (bytes + write.bytes > bytesMax) {
      transactions.push([]);
      bytes = 0;
    }
    transactions.at(-1)!.push(write);
    bytes += write.bytes;
  }
  return transactions;
}

/**
 * Validates the config values to restore as if they were published. A schema that is restored too is not applied, because the configuration
 * then returns to a state that it had.
 * @param revisions of the state to restore, and of the current one
 * @throws QuorateError `schemaFailed`
 */
export async function checkSchemas(
  call: UndoCall,
  writes: readonly UndoWrite[],
  revisions: { readonly since: number; readonly now: number },
): Promise<void> {
  const restored = new Set(writes.map(({ key }) => key));
  for (const key of restored) {
    const config = nameOfKey("config", key);
    if (config === undefined || !isName(config) || restored.has(schemaKey(config))) continue;
    await call.services.scheduler.pause();
    const name = keyIn(configPrefix(config), key);
    const [schema, former] = [keyAt(call, schemaKey(config), revisions.now), keyAt(call, key, revisions.since)];
    if (name === undefined || schema === undefined || former === undefined) continue;
    await withSchemaCheck(call.services.schemas, (check) => checkValues(schemaIn(schema), [{ key: name, value: former.value }], check));
  }
}

/**
 * Restores keys in one transaction.
 * @returns its revision; undefined if one of the keys has changed meanwhile
 */
export async function restoreKeys(
  call: UndoCall,
  writes: readonly UndoWrite[],
  since: number,
  session: CommandSession | undefined,
): Promise<number | undefined> {
  const { member, services, headers, context, signal } = call;
  const operations: Operation[] = [];
  for (const { key } of writes) {
    if (operations.push(operationFor(key, keyAt(call, key, since))) % SLICE_KEYS === 0) await services.scheduler.pause();
  }
  const unchanged = writes.map(({ key, modRevision }) => modifiedAt(key, modRevision));
  const conditions = conditionsOf({ "quorate-guard": headers["quorate-guard"] }, EMPTY, context.host.clockMs);
  const store = new MemberStore(member, { ...services, maxTxnOps: KEYS_MAX + 1 });
  const request = txnOf(conditions.compares, [{ op: "txn", ...txnOf(unchanged, operations) }], conditions.failureReads);
  const { succeeded, responses, revision } = await store.txn(request, { signal, session });
  if (!succeeded) throw conditions.errorFor(responses);
  return (responses[0] as TxnResult).succeeded ? revision : undefined;
}

function keyAt({ member }: UndoCall, key: Bytes, revision: number): KeyValue | undefined {
  return readKey(member.store, key, { revision });
}

function operationFor(key: Bytes, former: KeyValue | undefined): Operation {
  if (former === undefined) return deleteOp(oneKey(key));
  const { value, contentType } = former;
  return { ...putOp(key, value), ...(contentType === undefined ? {} : { contentType }) } as Operation;
}

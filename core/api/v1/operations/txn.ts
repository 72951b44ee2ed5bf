/** Transactions, alone or several in one request. */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { errBadField, isQuorateError } from "../../../errors.ts";
import { type Eventually, andThen } from "../../../flow/eventually.ts";
import type { AsOf } from "../../../recipes/client-port.ts";
import type { KeyList, Operation, TxnRequest, TxnResult } from "../../../store/command.ts";
import { hasLazyList, listsOf, prepareAll, replacedBy } from "../../../store/long-result.ts";
import { LIGHT_KEYS } from "../../../replica/heavy-writes.ts";
import type { Member } from "../../../replica/member.ts";
import { FEW_KEYS } from "../../../store/mvcc/read-budget.ts";
import { isReadOnly, operationsIn } from "../../../store/mvcc/transaction.ts";
import { hasRanges } from "../../../store/mvcc/txn-cost.ts";
import { readsOldValues } from "../../../store/old-values.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { conditionHeaders, conditionsOf, idempotencyKey } from "../framework/conditions.ts";
import { flagParam } from "../framework/fields.ts";
import { InParts, longJson, needsSlices } from "../framework/long-json.ts";
import { BATCH_MAX, batchInSteps, txnInSteps } from "../framework/long-txns.ts";
import { withMissingGrant } from "../framework/missing-grant.ts";
import { type Call, operation } from "../framework/operation.ts";
import { parsePlainTxn } from "../framework/plain-txn.ts";
import { problemOf, problemSchema } from "../../http/problem.ts";
import { json } from "../framework/reply.ts";
import { type RunOptions, needsPreparation, runTxn } from "../framework/txn-run.ts";
import { txnIn, txnOut, txnToJson } from "../framework/wire.ts";
import { scheduleRead } from "../../../local-store/scheduled-reads.ts";
import { flowOf } from "../../../access/requester.ts";
import { runAndRelease } from "./locks/txn-release.ts";
import { txnsAddAtLeader } from "./queues/leader-additions.ts";
import { GROUPS } from "./operation-groups.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";

/** Above this size, a batch starts its transactions in groups, and yields between them. */
const GROUP_BYTES = 64 * 1024;
/** The same for its number of operations. */
const GROUP_OPERATIONS = 512;

const txn = operation("POST", "/v1/txn", () => ({
  group: GROUPS.txn,
  repeat: "command",
  summary:
    "Runs all operations of `success` if every comparison is true, and all of `failure` otherwise. All of them take effect at one revision, or none does.",
  description:
    'A comparison has the form `{key, target, is, than}`, such as `{"key": "a", "target": "modRevision", "than": 17}`. By default, `target` is `exists`, `is` is `equal`, and `than` is true. Operations are `get`, `put`, `append`, `delete`, `enqueue`, `publish` and `txn`, and each sees the effect of those before it. `enqueue` and `publish` are only allowed directly in `success`. If a queue is full, nothing happens (429, queue_full). Each topic can get one event, whose number is the revision of the transaction.',
  query: z.object({
    serializable: flagParam.describe("For transactions that only read. This member responds from local data, which can be slightly stale."),
    release: flagParam.describe("Release the lock of `Quorate-Guard` together with `success`. If a comparison fails, the lock stays held."),
  }),
  headers: conditionHeaders.omit({ "if-match": true, "if-none-match": true }),
  body: txnIn,
  inSteps: txnInSteps,
  fastParse: parsePlainTxn,
  runsAtLeader: ({ services, body }) => txnsAddAtLeader(services, [body]),
  replies: {
    200: {
      description: "The results.",
      schema: txnOut.extend({ released: z.boolean().optional().describe("With `release`: whether the lock was released.") }),
    },
  },
  handle: (call) => {
    const { query, headers, body, once: session, context } = call;
    const { serializable, release } = query;
    if (serializable && (release || !isReadOnly(body)))
      throw errBadField("serializable", "serializable: is only supported for transactions that only read");
    const conditions = conditionsOf(headers, EMPTY, () => timestampMs(context.host));
    if (!release) return andThen(runTxn(call, body, { serializable, session, conditions }), (result) => txnReply(call, result));
    const runWith = async (more: readonly Operation[]) =>
      runTxn(call, body, { session, conditions: { ...conditions, beside: [...conditions.beside, ...more] } });
    return runAndRelease(call, runWith).then((result) => txnReply(call, result, result.succeeded));
  },
}));

function txnReply(call: Call<unknown, unknown, unknown, TxnRequest>, result: TxnResult & AsOf, released?: boolean): Eventually<ApiReply> {
  const { succeeded, results } = txnToJson(result, call.body);
  const { revision } = result;
  return replyWith(call, { succeeded, results, revision, released }, keyListsOf(result), revision);
}

const keyListsOf = (result: TxnResult): KeyList[] => [...listsOf(result), replacedBy(result)];

const batchIn = z.strictObject({ txns: z.array(txnIn).min(1).max(BATCH_MAX) });

const batch = operation("POST", "/v1/batch", () => ({
  group: GROUPS.txn,
  repeat: "command",
  summary: "Runs several transactions in one request. Each succeeds or fails by itself.",
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: batchIn,
  inSteps: (body) => batchInSteps(batchIn, body),
  runsAtLeader: ({ services, body }) => txnsAddAtLeader(services, body.txns),
  replies: {
    200: {
      description: "The result of each transaction, in the order of the request, with `problem` for those that failed.",
      schema: z.object({ results: z.array(z.union([txnOut, z.object({ problem: problemSchema })])) }),
    },
  },
  handle: async (call) => {
    const { once, body } = call;
    const lists: KeyList[] = [];
    // Each transaction has its own session, so a repeated request only runs those that have not run yet.
    const runAt = (at: number, one: TxnRequest): Promise<object> =>
      run(call, one, { session: once && { ...once, client: `${once.client}.${at}` } }, lists);
    const operations = body.txns.reduce((sum, one) => sum + operationsIn(one), 0);
    const groups = Math.ceil(Math.max(call.request.body.length / GROUP_BYTES, operations / GROUP_OPERATIONS));
    const perGroup = Math.ceil(body.txns.length / groups);
    const results: Promise<object>[] = [];
    for (const [at, one] of body.txns.entries()) {
      if (groups > 1 && at % perGroup === 0) await call.services.scheduler.pause(flowOf(call.request.source, true));
      const result = runAt(at, one).catch(asProblem);
      result.catch(() => {}); // awaited below
      results.push(result);
      // A transaction that may be queued would be overtaken by the next one.
      if (at < body.txns.length - 1 && (needsPreparation(one) || mayWait(call.member, one))) await result;
    }
    return replyWith(call, { results: new InParts(await Promise.all(results)) }, lists);
  },
}));

/** Whether a transaction may be queued. Only the leader knows how many keys the ranges of a write have. */
function mayWait(member: Member, one: TxnRequest): boolean {
  const { store } = member;
  const isLongRead = operationsIn(one) > FEW_KEYS && isReadOnly(one);
  if (!isLongRead && !hasRanges(one) && !deletesRange(one) && !readsOldValues(one)) return false;
  if (!isReadOnly(one) && member.status().leaderId !== member.memberId) return true;
  return store.isLight?.(one) === false || (store.cost?.estimate({ kind: "txn", ...one }) ?? 0) > LIGHT_KEYS;
}

const deletesRange = ({ success, failure }: TxnRequest): boolean =>
  [...success, ...failure].some((one) => one.op === "delete" && one.end !== EMPTY);

/** @param lists the lists of keys in the result are added to these */
async function run(call: Call, request: TxnRequest, options: RunOptions, lists: KeyList[]): Promise<z.infer<typeof txnOut>> {
  try {
    const result = await runTxn(call, request, options);
    lists.push(...keyListsOf(result));
    return { ...txnToJson(result, request), revision: result.revision };
  } catch (error) {
    throw withMissingGrant(error, call, request);
  }
}

/** @param lists the lists of keys in the value */
function replyWith(
  call: Pick<Call, "request" | "services">,
  value: object,
  lists: readonly KeyList[],
  revision?: number,
): Eventually<ApiReply> {
  if (needsSlices(call.request, lists)) return longJson(call, { prepare: () => prepareAll(lists), value: () => value }, revision);
  const read = (): ApiReply => json(200, value, revision);
  if (!hasLazyList(lists)) return read();
  const bytesOf = ({ body }: ApiReply): number => (body as Bytes).length;
  return scheduleRead(call.services, { read, bytesOf, requester: call.request, isOfWrite: true });
}

function asProblem(error: unknown): { problem: z.infer<typeof problemSchema> } {
  if (!isQuorateError(error)) throw error;
  return { problem: problemOf(error) };
}

export const txnOperations = [txn, batch] as const;

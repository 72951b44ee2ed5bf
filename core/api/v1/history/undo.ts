/**
 * Diffs keys against an earlier state, and restores that state.
 *
 * Leased keys are never restored or deleted: they belong to a client that keeps them alive, such as a lock holder, and a restored copy
 * would have no owner. Recipe keys are only touched if the request names them, because each recipe has its own invariants.
 */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { QuorateError, errBadField, errCompacted, errConflict, errResultNotKept, isQuorateError } from "../../../errors.ts";
import { isPlain } from "../../../recipes/names.ts";
import { isCompacted } from "../../../recipes/retry.ts";
import { type KeyRange, NO_LEASE, type CommandSession } from "../../../store/command.ts";
import { recordStart, revisionOfStep, stepOf } from "../idempotency/start-revision.ts";
import { conditionHeaders } from "../framework/conditions.ts";
import { type Difference, type Differences, KEYS_MAX, differences, lengthOf } from "./differences.ts";
import { flagParam, optionalBytesParam } from "../framework/fields.ts";
import { mayRead, plainParam } from "./past-changes.ts";
import { authorOut, authorToJson } from "./history.ts";
import { operation } from "../framework/operation.ts";
import { LazyList, lazyJson } from "../framework/long-json.ts";
import { type PastState, STATE, stateAt } from "./since.ts";
import { type UndoCall, type UndoWrite, checkSchemas, restoreKeys, transactionsOf } from "./undo-writes.ts";
import { type Keys, bytesField, bytesOut, isOne, rangeIn } from "../framework/wire.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";
import { GROUPS } from "../operations/operation-groups.ts";

const RECIPES = "/quorate/";
/** Size of the values in a reply. */
const VALUES_BYTES_MAX = 4 * 1024 * 1024;

const sinceOut = z.object({
  revision: z.int(),
  oldest: z.boolean().describe("Earlier states are compacted, so this one may be later than requested."),
});
const changeOut = z.enum(["created", "changed", "deleted"]);

/** @throws QuorateError badField */
function rangeOf({ key, prefix }: Keys): KeyRange {
  const keys = { key, prefix, from: undefined, to: undefined };
  if (!isOne(keys) || key === EMPTY) throw errBadField("key", "key: exactly one of key and prefix is required");
  return rangeIn(keys);
}

const changeOf = ({ before, after }: Difference): z.infer<typeof changeOut> =>
  before === undefined ? "created" : after === undefined ? "deleted" : "changed";

const diff = operation("GET", "/v1/diff", () => ({
  group: GROUPS.kv,
  summary: "Returns the keys that differ between two states, with both values.",
  query: z.object({
    key: optionalBytesParam("One key."),
    prefix: optionalBytesParam("All keys with this prefix. An empty prefix means all keys."),
    since: z.string().describe(`The earlier state. ${STATE}`),
    until: z.string().optional().describe("The later state. Default: the current one."),
    keysOnly: flagParam.describe("Leave out the values."),
    plain: plainParam,
  }),
  replies: {
    200: {
      description: "The differences.",
      schema: z.object({
        since: sinceOut,
        changes: z
          .array(
            z.object({
              key: bytesOut,
              change: changeOut,
              before: bytesOut.optional(),
              after: bytesOut.optional(),
              revision: z.int().describe("Revision of the last change."),
              time: z.int().describe("When that was, in milliseconds since 1970."),
              by: authorOut.optional().describe("Who made the last change, as in `GET /v1/history`."),
            }),
          )
          .describe(`In the order of the keys. More than ${KEYS_MAX} are refused.`),
        revision: z.int().describe("Revision of the later state."),
      }),
    },
  },
  handle: async (call) => {
    const { since, until, keysOnly, plain } = call.query;
    const period = { since, until, nowMs: call.context.host.clockMs(), isWanted: plain ? isPlain : undefined };
    const { store } = call.member;
    let bytes = 0;
    const found = await differences(call, rangeOf(call.query), period, (one) => {
      const { key, before, after, revision } = one;
      bytes += lengthOf(before) + lengthOf(after);
      if (!keysOnly && bytes > VALUES_BYTES_MAX)
        throw errBadField("keysOnly", `keysOnly: is required, because the values have more than ${VALUES_BYTES_MAX} bytes`);
      const { time, author } = store.origin(revision);
      return {
        key,
        change: changeOf(one),
        ...(keysOnly || before === undefined ? {} : { before: bytesToJson(before.value) }),
        ...(keysOnly || after === undefined ? {} : { after: bytesToJson(after.value) }),
        revision,
        time,
        ...(author === null ? {} : { by: authorToJson(author) }),
      };
    });
    return lazyJson(call, { since: sinceOf(found.since), changes: listOf(found.keys), revision: found.revision }, found.revision);
  },
}));

/** Encoded lazily, because the total length of the keys is unbounded. */
const listOf = <T extends { readonly key: Bytes }>(items: readonly T[]): LazyList<T> =>
  new LazyList(
    items,
    (one) => ({ ...one, key: bytesToJson(one.key) }),
    ({ key }) => key.length,
  );

const sinceOf = ({ revision, isOldest }: PastState): z.infer<typeof sinceOut> => ({ revision, oldest: isOldest });

/**
 * Returns the state to restore and the request's start revision, both as recorded by its first delivery.
 * @param find computes the state on the first delivery
 */
async function startOf({ store }: Pick<UndoCall, "store">, session: CommandSession, key: Bytes, find: () => PastState) {
  let encoded = 0;
  let compacted = errCompacted();
  try {
    const { revision, isOldest } = find();
    encoded = 2 * revision + Number(isOldest);
  } catch (error) {
    if (!isQuorateError(error) || !isCompacted(error)) throw error;
    compacted = error; // it may have been compacted only after the first delivery
  }
  const { revision, number } = await recordStart(store, session, key, encoded);
  if (number === 0) throw compacted;
  return { revision, since: { revision: Math.floor(number / 2), isOldest: number % 2 === 1 } };
}

interface Selection {
  readonly only?: readonly Bytes[] | undefined;
  readonly keepNewer: boolean;
}

/** @param start set if the request may be a retry @throws QuorateError `resultNotKept` if it is, and the history has been compacted */
async function plan(
  call: UndoCall & { readonly body: Selection },
  range: KeyRange,
  { revision: since }: PastState,
  start: { readonly revision: number; readonly session: CommandSession } | undefined,
): Promise<Differences<Planned>> {
  const until = start && String(start.revision);
  try {
    // Thousands of transient queue messages must not count against the limit for the keys to restore.
    const isNeeded = isOfRecipes(range) ? undefined : isPlain;
    const only = call.body.only && new Set(call.body.only);
    const isWanted = only && ((key: Bytes) => only.has(key));
    const period = { since: String(since), until, nowMs: call.context.host.clockMs(), isNeeded, isWanted };
    return await differences(call, range, period, planner(range, call.body.keepNewer ? since : Infinity));
  } catch (error) {
    const done = start && isCompacted(error) ? await revisionOfStep(call.store, start.session, range.key) : undefined;
    throw done === undefined ? error : errResultNotKept(done);
  }
}

/** What is done with a key, or why nothing is. */
const actionOut = z
  .enum(["write", "delete", "keepNewer", "keepLeased", "keepRecipe"])
  .describe(
    "`keepNewer`: see the field of that name. `keepLeased`: the key belongs to a lease, now or then, and stays as it is. `keepRecipe`: it belongs to a lock, a queue or another recipe, and stays unless `prefix` or `key` begins with `/quorate/`.",
  );
type Action = z.infer<typeof actionOut>;

const undo = operation("POST", "/v1/undo", () => ({
  group: GROUPS.kv,
  repeat: "command",
  summary:
    "Restores keys to an earlier state: writes former values, and deletes keys that did not exist. Atomic up to the size limit of a request.",
  headers: conditionHeaders.pick({ "quorate-guard": true, "idempotency-key": true }),
  body: z.strictObject({
    key: bytesField.optional().describe("One key."),
    prefix: bytesField.optional().describe("All keys with this prefix. An empty prefix means all keys."),
    since: z.union([z.string(), z.int().transform(String)]).describe(`The earlier state. ${STATE}`),
    only: z.array(bytesField).max(KEYS_MAX).optional().describe("Only these keys among them. Default: all."),
    keepNewer: z.boolean().default(false).describe("Neither delete nor overwrite the keys that were created since that state."),
    dryRun: z.boolean().default(false).describe("Only report what would be done."),
    revision: z
      .int()
      .optional()
      .describe(
        "`revision` of a dry run. Returns 409 and does nothing if one of the keys has changed since, so that you get what you have seen.",
      ),
  }),
  replies: {
    200: {
      description: "What was done, or would be.",
      schema: z.object({
        since: sinceOut,
        keys: z
          .array(z.object({ key: bytesOut, action: actionOut }))
          .describe(`In the order of the keys. If more than ${KEYS_MAX} have changed, without those of recipes.`),
        revision: z.int().describe("Revision at which it was completed; for a dry run, the current one."),
        transactions: z.int().describe("Number of transactions: more than 1 if the former values exceed the size limit of a request."),
      }),
    },
  },
  handle: async (call) => {
    const { body, context, services } = call;
    const range = rangeOf(body);
    const once = body.dryRun ? undefined : call.once;
    await mayRead(call, range);
    let find = (): PastState => stateAt(call.member.store, body.since, context.host.clockMs());
    /** What has been committed, by transaction. */
    const done: (readonly Planned[])[] = [];
    let step = 0;
    const attempt = async (): Promise<Outcome | undefined> => {
      const start = once && (await startOf(call, stepOf(once, step++), range.key, find));
      const since = start?.since ?? find();
      find = () => since; // every attempt restores the same state
      const found = await plan(call, range, since, start && { revision: start.revision, session: stepOf(once, step) });
      const due = found.keys.filter(({ action }) => isChange(action));
      if (body.revision !== undefined && due.some(({ changedAt }) => changedAt > body.revision!)) throw errChangedSince(body.revision);
      await checkSchemas(call, due, { since: since.revision, now: found.revision });
      const transactions = transactionsOf(due, services.maxRequestBytes);
      if (body.dryRun) return { since, keys: found.keys, revision: found.revision, transactions: transactions.length };
      let revision: number | undefined = found.revision;
      for (const writes of transactions) {
        revision = await restoreKeys(call, writes, since.revision, once && stepOf(once, step++));
        if (revision === undefined) return undefined; // lost a race with another write
        done.push(writes);
      }
      return { since, keys: mergedByKey([...done.flat(), ...found.keys]), revision, transactions: done.length };
    };
    try {
      let outcome: Outcome | undefined;
      while (outcome === undefined) outcome = await attempt();
      const { since, keys, revision, transactions } = outcome;
      const actions = listOf(keys.map(({ key, action }) => ({ key, action })));
      return lazyJson(call, { since: sinceOf(since), keys: actions, revision, transactions }, revision);
    } catch (error) {
      throw done.length > 0 && isQuorateError(error) ? errPartlyDone(error, done.flat().length) : error;
    }
  },
}));

interface Outcome {
  readonly since: PastState;
  readonly keys: readonly Planned[];
  readonly revision: number;
  readonly transactions: number;
}

/** The planned action for a changed key. */
interface Planned extends UndoWrite {
  readonly action: Action;
  /** Revision of the last change, also for a key that was deleted. */
  readonly changedAt: number;
}

/** Sorts by key, and keeps the last entry for each. */
const mergedByKey = (planned: readonly Planned[]): Planned[] =>
  [...new Map(planned.map((one) => [one.key, one])).values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));

/** Whether the request names the keys of recipes. */
const isOfRecipes = ({ key }: KeyRange): boolean => key.startsWith(RECIPES);

const isChange = (action: Action): boolean => action === "write" || action === "delete";

/**
 * @param newerThan keys that were created after this revision are kept
 * @returns a function that plans one key after the other, in key order
 */
function planner(range: KeyRange, newerThan: number): (one: Difference) => Planned {
  let expired: Bytes | undefined;
  return (one) => {
    const { key, before, after, revision } = one;
    if (isExpiredDirectory(one) && (expired === undefined || !key.startsWith(expired))) expired = key;
    const action = expired !== undefined && key.startsWith(expired) ? "keepLeased" : actionFor(one, range, newerThan);
    return { key, action, modRevision: after?.modRevision ?? 0, changedAt: revision, bytes: key.length + lengthOf(before) };
  };
}

/** A v2 directory whose TTL expired, which deleted all keys below it. Those follow it in key order. */
const isExpiredDirectory = ({ key, before, after }: Difference): boolean =>
  after === undefined && before?.value === EMPTY && before.lease !== NO_LEASE && key.startsWith("/") && key.endsWith("/");

const errChangedSince = (revision: number) =>
  errConflict(`one of the keys has changed since revision ${revision}: review the changes again`, { revision });

const errPartlyDone = ({ code, reason, message, details }: QuorateError, keys: number) =>
  new QuorateError(code, reason, `${message}; ${keys} keys were restored before that, and a new undo restores the others`, {
    ...details,
    outcome: "unknown",
  });

function actionFor({ key, before, after }: Difference, range: KeyRange, newerThan: number): Action {
  if ([before, after].some((kv) => kv !== undefined && kv.lease !== NO_LEASE)) return "keepLeased";
  if (key.startsWith(RECIPES) && !isOfRecipes(range)) return "keepRecipe";
  if (after !== undefined && after.createRevision > newerThan) return "keepNewer";
  return before === undefined ? "delete" : "write";
}

export const undoOperations = [diff, undo] as const;

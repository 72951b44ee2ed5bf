/** Declares, reads and changes the push target of a queue. See target-keys.ts for its keys, and push-runner.ts for the deliveries. */
import { hexOf } from "../../bytes/digest.ts";
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errAbsent, isQuorateError } from "../../errors.ts";
import type { Compare, KeyValue, Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { deleteOp, foundAt, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { objectIn } from "../stored.ts";
import { type Author, isSameAuthor } from "./author.ts";
import { type Secrets, checkSecret, isSecret, newSecret } from "./signature.ts";
import { type TargetAccess, declaredAccess, withQuery } from "./target-access.ts";
import { errorKey, pausedKey, rotatedKey, secretsKey, successesPrefix, targetKey, targetKeys } from "./target-keys.ts";
import { type TargetSettings, checkedSettings } from "./target-settings.ts";
import { timestampMs } from "../timestamps.ts";

/** For how long a replaced secret still signs, by default. */
export const KEEP_MS = 86_400_000;

/** Releases 0.4 to 0.11 have stored this `problem`, and `longTimeoutMs`, to keep earlier ones from pushing. It is ignored. */
const NEEDS_UPGRADE = "its headers, query or timeout need a newer release: upgrade this member, or declare it again";

/** The value of `secretsKey`. */
export interface TargetSecrets extends Secrets {
  readonly access?: TargetAccess | undefined;
}

/** A failed attempt. */
export interface PushError {
  /** In milliseconds since 1970. */
  readonly at: number;
  /** null: there was no response. */
  readonly status: number | null;
  readonly error: string;
  /** ID of the message. */
  readonly id: string;
}

export interface TargetState {
  /** Name of the queue. */
  readonly queue: string;
  readonly settings: TargetSettings;
  /** Whether its secrets include a `TargetAccess`. The query in `settings` is then empty. */
  readonly hasAccess: boolean;
  readonly author: Author;
  /** Random. It makes `webhook-id` unique across queues, namespaces and clusters. */
  readonly nonce: string;
  /** Why it has stopped until it is declared again; null if it has not. */
  readonly problem: string | null;
  /** Whether delivery is paused. */
  readonly paused: boolean;
  readonly lastError: PushError | null;
  /** Of the last change of its settings. */
  readonly revision: number;
}

export const jsonValue = (value: unknown): Bytes => utf8Encode(JSON.stringify(value));

/** The value of `targetKey`. */
export function targetValue({ settings, hasAccess, author, nonce, problem }: TargetState): Bytes {
  return jsonValue({ ...settings, ...(hasAccess && { hasAccess }), nonce, problem, ...author });
}

/** @param kvs of `targetKeys` @returns undefined if there is no target, or if another program wrote something else to its key */
export function targetIn(queue: string, kvs: readonly KeyValue[]): TargetState | undefined {
  const at = (key: Bytes): KeyValue | undefined => kvs.find((kv) => kv.key === key);
  const kv = at(targetKey(queue));
  const stored = kv && objectIn(kv.value);
  if (kv === undefined || stored === undefined) return undefined;
  const { nonce, problem, by, token } = stored;
  if (typeof nonce !== "string" || !/^[0-9a-f]{1,64}$/.test(nonce)) return undefined;
  try {
    return {
      queue,
      settings: checkedSettings({ ...stored, timeoutMs: stored["longTimeoutMs"] ?? stored["timeoutMs"] } as unknown as TargetSettings),
      hasAccess: stored["hasAccess"] === true,
      author: { by: typeof by === "string" ? by : undefined, token: token as Author["token"] },
      nonce,
      problem: typeof problem === "string" && problem !== NEEDS_UPGRADE ? problem : null,
      paused: at(pausedKey(queue)) !== undefined,
      lastError: errorIn(at(errorKey(queue))),
      revision: kv.modRevision,
    };
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return undefined;
  }
}

function errorIn(kv: KeyValue | undefined): PushError | null {
  const { at, status, error, id } = (kv && objectIn(kv.value)) ?? {};
  if (!Number.isSafeInteger(at) || typeof error !== "string" || typeof id !== "string") return null;
  return { at: at as number, status: Number.isSafeInteger(status) ? (status as number) : null, error, id };
}

/** @returns undefined if the key is missing, or holds something else */
export function secretsIn(kv: KeyValue | undefined): TargetSecrets | undefined {
  const { secret, previous, access } = ((kv && objectIn(kv.value)) ?? {}) as Partial<TargetSecrets>;
  if (!isSecret(secret) || !String(access?.query ?? "?").startsWith("?")) return undefined;
  return { secret, previous: isSecret(previous?.secret) ? previous : undefined, access };
}

/** Reads a target. It needs no access to the secrets. */
export async function readTarget(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<TargetState | undefined> {
  return targetIn(queue, (await readKeys(context, readOf(targetKeys(queue)), options)).kvs);
}

interface Current {
  readonly target: TargetState | undefined;
  /** undefined without a target. */
  readonly secrets: TargetSecrets | undefined;
  /** Holds while neither has changed. */
  readonly compare: readonly Compare[];
}

async function readCurrent(context: RecipeContext, queue: string, { signal }: CallOptions): Promise<Current> {
  const result = await commit(context, txnOf([], [rangeOp(targetKeys(queue)), rangeOp(oneKey(secretsKey(queue)))]), { signal });
  const [kvs, [secrets]] = [foundAt(result, 0), foundAt(result, 1)];
  const target = targetIn(queue, kvs);
  const revision = kvs.find(({ key }) => key === targetKey(queue))?.modRevision ?? 0;
  const compare = [modifiedAt(targetKey(queue), revision), modifiedAt(secretsKey(queue), secrets?.modRevision ?? 0)];
  return { target, secrets: target && secretsIn(secrets), compare };
}

export interface TargetDeclaration {
  readonly settings: TargetSettings;
  readonly headers?: TargetAccess["headers"];
  /** Default: the current one, or a new one. */
  readonly secret?: string | undefined;
  /** As the server will record it. A target is written again if only its author differs, because it runs with the author's rights. */
  readonly author: Author;
}

/** A declaration, as a part of a transaction. If the transaction fails, plan it again. */
export interface TargetPlan {
  readonly compare: readonly Compare[];
  /** Without `isChanged`, they write nothing but need the same permissions. */
  readonly operations: readonly Operation[];
  readonly isNew: boolean;
  readonly isChanged: boolean;
  /** The target afterwards. With `isChanged`, its revision is that of the transaction instead. */
  readonly target: TargetState;
  readonly secret: string;
}

/** Reads the current target, and returns what replaces it. It stays paused if it is. @throws QuorateError `badField` */
export async function planTarget(
  context: RecipeContext,
  queue: string,
  declaration: TargetDeclaration,
  options: CallOptions = {},
): Promise<TargetPlan> {
  const { author } = declaration;
  const settings = withQuery(checkedSettings(declaration.settings), "?");
  const access = declaredAccess(declaration.settings, declaration.headers);
  const hasAccess = access !== undefined;
  if (declaration.secret !== undefined) checkSecret(declaration.secret);
  const { target: old, secrets, compare } = await readCurrent(context, queue, options);
  const secret = declaration.secret ?? secrets?.secret ?? newSecret(context.host);
  const nonce = old?.nonce ?? hexOf(context.host.randomBytes(12));
  const target = { paused: false, lastError: null, revision: 0, ...old, queue, settings, hasAccess, author, nonce, problem: null };
  const isSame = old?.problem === null && isSameAuthor(old.author, author) && jsonValue(old.settings) === jsonValue(settings);
  const isChanged =
    !isSame || secret !== secrets?.secret || hasAccess !== old.hasAccess || JSON.stringify(access) !== JSON.stringify(secrets.access);
  const writes = [
    putOp(targetKey(queue), targetValue(target)),
    putOp(secretsKey(queue), jsonValue({ ...rotated(secrets, secret, timestampMs(context.host) + KEEP_MS), access })),
  ];
  const operations = isChanged ? writes : [neverRun(queue)];
  return { compare, operations, isNew: old === undefined, isChanged, target, secret };
}

/** Needs the permissions of a declaration, and succeeds in a full store. */
function neverRun(queue: string): Operation {
  const deletions = [targetKey(queue), secretsKey(queue)].map((key) => deleteOp(oneKey(key)));
  return { op: "txn", ...txnOf([isAt("version", oneKey(targetKey(queue)), -1)], deletions) };
}

function rotated(old: TargetSecrets | undefined, secret: string, untilMs: number): TargetSecrets {
  if (old === undefined) return { secret };
  return old.secret === secret ? old : { ...old, secret, previous: { secret: old.secret, untilMs } };
}

/** Returns the current secret. @throws QuorateError `keyAbsent` */
export async function readSecret(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<string> {
  const { secrets } = await readCurrent(context, queue, options);
  if (secrets === undefined) throw errNoTarget(queue);
  return secrets.secret;
}

/** Returns the request headers of a target, for a declaration that keeps them. It needs access to the secrets. */
export async function readHeaders(context: RecipeContext, queue: string): Promise<TargetAccess["headers"]> {
  return (await readCurrent(context, queue, {})).secrets?.access?.headers;
}

export interface RotateOptions extends CallOptions {
  /** Default: a new one. */
  readonly secret?: string | undefined;
  /** For how long the old secret also signs. */
  readonly keepMs: number;
}

/** Replaces the secret. @returns the new one @throws QuorateError `keyAbsent`, `badField` */
export async function rotateSecret(context: RecipeContext, queue: string, options: RotateOptions): Promise<string> {
  const { secret = newSecret(context.host), keepMs, signal } = options;
  checkSecret(secret);
  for (;;) {
    const { secrets, compare } = await readCurrent(context, queue, { signal });
    if (secrets === undefined) throw errNoTarget(queue);
    const put = putOp(secretsKey(queue), jsonValue(rotated(secrets, secret, timestampMs(context.host) + keepMs)));
    // The dispatcher watches only the keys of queues.
    const notice = putOp(rotatedKey(queue), EMPTY);
    if ((await commit(context, txnOf(compare, [put, notice, ...recordOps(context)]), { signal })).succeeded) return secret;
  }
}

/** Holds while the queue has a target. */
export const hasTarget = (queue: string): Compare => ({ ...oneKey(targetKey(queue)), target: "version", operator: "greater", value: 0 });

/** Pauses or resumes deliveries. It has a key of its own, so that the author of the target stays the same. @throws QuorateError `keyAbsent` */
export async function setPaused(context: RecipeContext, queue: string, isPaused: boolean, { signal }: CallOptions = {}): Promise<void> {
  const change = isPaused ? putOp(pausedKey(queue), EMPTY) : deleteOp(oneKey(pausedKey(queue)));
  const { succeeded } = await commit(context, txnOf([hasTarget(queue)], [change, ...recordOps(context)]), { signal });
  if (!succeeded) throw errNoTarget(queue);
}

/** The operations that remove a target with its secrets. The messages stay in the queue. */
export function removingTarget(queue: string): Operation[] {
  return [deleteOp(targetKeys(queue)), deleteOp(oneKey(secretsKey(queue))), deleteOp(keysUnder(successesPrefix(queue)))];
}

const errNoTarget = (queue: string): Error => errAbsent(`the target of the queue ${JSON.stringify(queue)}`, { name: queue });

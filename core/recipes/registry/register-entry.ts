/**
 * Registers an entry of a registry (registry.ts). Each write compares the key with the version that was last seen, and returns the key as
 * it is then. `nextStep` decides from that what follows:
 *
 *     The key holds                      Next step
 *     nothing                            create
 *     the caller's entry, as it should   done
 *     the caller's entry, outdated       update its value or lease
 *     an entry that it may replace       update; or for a new incarnation: takeOver, deleteReplaced, create
 *     anything else                      conflict
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { type QuorateError, errConflict, errSessionLost, isReason } from "../../errors.ts";
import { stringify } from "../../json/dense-values.ts";
import type { KeyValue, LeaseId, Operation, TxnResult } from "../../store/command.ts";
import type { AsOf, RecipeContext } from "../client-port.ts";
import { putForSession } from "../locks/acquisition.ts";
import { createdAt, deleteOp, foundAt, modifiedAt, oneKey, putOp, rangeOp, recordOps, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";
import { commitAndRevoke } from "../session/revocation.ts";
import type { Session } from "../session/session.ts";
import { type FlagState, NO_FLAG, readFlag } from "./entry-flag.ts";
import type { RegistryTarget, SeenKey } from "./entry-operations.ts";
import { isReplaceableSecret, ownerOf } from "./entry-secrets.ts";
import { type Entry, type Value, entryIn, registryKey, userFields } from "./registry.ts";

/** Which existing entries a client may take over, and what a member adds to save log entries. */
export interface RegisterEntryOptions {
  /** Also one that is replaceable. For the first registration of a client without a secret. */
  readonly replaces?: boolean;
  /** Any entry, whatever its secret. */
  readonly force?: boolean | undefined;
  /** Only one on these leases. On another lease, a client with the same secret has registered later. */
  readonly onlyOn?: readonly LeaseId[];
  /** The entry's key, if the caller has just read it. Otherwise the first write assumes that there is none. */
  readonly seen?: SeenKey | undefined;
  /** Whether a lease has no key but the entry. It is then revoked when the entry moves to another one. Default: it expires. */
  readonly isOwnLease?: ((lease: LeaseId) => boolean) | undefined;
  /** Creates the note for the record of an API request. @param incarnation undefined if the write creates the entry */
  readonly noteOf?: ((incarnation: number | undefined) => Bytes) | undefined;
}

/** An entry, and the revision as of which it was read. */
export interface RegisteredEntry extends Entry {
  readonly asOf: number;
}

/** What the caller asks for. */
interface Registration {
  readonly target: RegistryTarget;
  readonly key: Bytes;
  readonly value: Value;
  /** The hash of the caller's secret. */
  readonly owner: string;
  readonly session: Session | LeaseId;
  readonly lease: LeaseId;
  readonly options: RegisterEntryOptions;
}

/** A step that puts the key, unless it has changed since it was `current`. */
type Write =
  | { readonly kind: "create"; readonly current?: undefined }
  | { readonly kind: "update"; readonly current: KeyValue; readonly bytes: Bytes }
  /** Makes the caller the owner of another client's entry, in order to delete it. Readers see the same fields until then. */
  | { readonly kind: "takeOver"; readonly current: KeyValue; readonly bytes: Bytes };

type Step =
  | Write
  /** Ends the incarnation that was taken over, so that others see that its owner has failed. */
  | { readonly kind: "deleteReplaced"; readonly incarnation: number }
  | { readonly kind: "done"; readonly entry: RegisteredEntry }
  | { readonly kind: "conflict"; readonly current: KeyValue };

/** The key as a read or a write has returned it. */
interface Observation extends SeenKey {
  /** The write, if it was one. */
  readonly write?: Write;
  readonly succeeded?: boolean;
}

const CREATE: Write = { kind: "create" };

/**
 * Creates or updates an entry, on the session's lease. Safe to repeat. An entry with the same secret is taken over from any other lease.
 * @param session or the ID of a lease that the caller has just renewed
 * @returns the entry as it is stored @throws QuorateError `conflict` if the ID belongs to another client; `sessionLost`
 */
export async function registerEntry(
  context: RecipeContext,
  target: RegistryTarget,
  value: Value,
  session: Session | LeaseId,
  options: RegisterEntryOptions = {},
): Promise<RegisteredEntry> {
  const key = registryKey(target.prefix, target.id);
  const owner = target.owner ?? (await ownerOf(target.secret));
  const lease = typeof session === "string" ? session : session.id;
  const registration: Registration = { target, key, value, owner, session, lease, options };
  // A stale read only makes the first write fail.
  let flag = target.flag ? await readFlag(context, target.flag, { serializable: true }) : NO_FLAG;
  let step = firstStep(registration, flag);
  for (;;) {
    switch (step.kind) {
      case "create":
      case "update":
      case "takeOver": {
        // Only the last write records the API request. Other deliveries of it have to wait until then.
        if (step.kind === "takeOver") await context.recorder?.claim();
        const writer = step.kind === "takeOver" ? { ...context, recorder: undefined } : context;
        const result = await putEntry(writer, registration, flag, step);
        const { succeeded, revision } = result;
        if (!succeeded && target.flag) flag = await readFlag(context, target.flag);
        step = nextStep(registration, flag, { kv: keyAfterPut(result), revision, write: step, succeeded });
        break;
      }
      case "deleteReplaced":
        await commit(context, txnOf([createdAt(key, step.incarnation)], [deleteOp(oneKey(key))]));
        step = CREATE;
        break;
      case "done":
        return step.entry;
      case "conflict":
        throw conflictWith(target, step.current);
    }
  }
}

function firstStep(registration: Registration, flag: FlagState): Step {
  const { seen } = registration.options;
  const step = seen === undefined ? CREATE : nextStep(registration, flag, seen);
  // A caller without write permission is refused by the write, rather than told of a conflict.
  return step.kind === "conflict" ? CREATE : step;
}

function nextStep(registration: Registration, flag: FlagState, { kv, revision, write, succeeded }: Observation): Step {
  if (kv === undefined) return CREATE;
  const { target, owner, lease, options } = registration;
  const entry = entryIn(target.prefix, kv);
  if (entry === undefined) return { kind: "conflict", current: kv };

  const hasSameSecret = entry.value["owner"] === owner;
  const wasTakenOver = hasSameSecret && write?.kind === "takeOver" && write.current.createRevision === entry.incarnation;
  if (wasTakenOver) return { kind: "deleteReplaced", incarnation: entry.incarnation };

  const isOwn = hasSameSecret && (options.onlyOn === undefined || options.onlyOn.includes(entry.lease));
  if (isOwn) {
    if (succeeded) return { kind: "done", entry: { ...entry, asOf: revision } };
    const bytes = encodeUpdate(registration, flag, entry.value);
    // The result of a health check is appended to the value, so the same fields can be in another order.
    const isUpToDate = entry.lease === lease && (kv.value === bytes || encode(registration, userFields(entry.value)) === bytes);
    return isUpToDate ? { kind: "done", entry: { ...entry, asOf: revision } } : { kind: "update", current: kv, bytes };
  }

  const mayReplace = options.force || (options.replaces && entry.value["replaceable"] === true);
  if (!mayReplace) return { kind: "conflict", current: kv };
  if (target.newIncarnation) return { kind: "takeOver", current: kv, bytes: encode(registration, entry.value) };
  return { kind: "update", current: kv, bytes: encodeUpdate(registration, flag, entry.value) };
}

/** Fields as they are stored, with the caller as their owner. */
function encode({ target, owner }: Registration, fields: Value): Bytes {
  return utf8Encode(stringify(isReplaceableSecret(target.secret) ? { ...fields, owner, replaceable: true } : { ...fields, owner }));
}

/** The caller's value as it is stored in place of another one. */
function encodeUpdate(registration: Registration, flag: FlagState, stored: Value): Bytes {
  const { target, value } = registration;
  const merged = target.merge === undefined ? value : target.merge(value, stored);
  return encode(registration, flag.apply(merged, stored));
}

/** Writes the key on condition, and reads it either way. @throws QuorateError `sessionLost` */
function putEntry(context: RecipeContext, registration: Registration, flag: FlagState, write: Write): Promise<TxnResult & AsOf> {
  const { key, value, session, lease, options } = registration;
  const { current } = write;
  const bytes = write.kind === "create" ? encode(registration, flag.apply(value)) : write.bytes;
  const note = options.noteOf?.(current?.createRevision) ?? EMPTY;
  const read = rangeOp(oneKey(key));
  const compare = [current === undefined ? createdAt(key, 0) : modifiedAt(key, current.modRevision), ...flag.unchanged];
  const send = (revocation: readonly Operation[]): Promise<TxnResult & AsOf> => {
    const operations = [putOp(key, bytes, lease), read, ...revocation];
    if (typeof session !== "string") return putForSession(context, session, txnOf(compare, operations, [read]), note);
    return commit(context, txnOf(compare, [...operations, ...recordOps(context, note)], [read])).catch((error: unknown) => {
      throw isReason(error, "leaseNotFound") ? errSessionLost("its lease expired or was revoked", { lease }) : error;
    });
  };
  const changesLease = current !== undefined && current.lease !== lease;
  const emptiedLease = changesLease && options.isOwnLease?.(current.lease) === true ? current.lease : undefined;
  return commitAndRevoke(context, emptiedLease, send, ({ succeeded }) => succeeded);
}

/** In the result of `putEntry`, the read is the only operation after a failed comparison, and otherwise follows the put. */
function keyAfterPut(result: TxnResult): KeyValue | undefined {
  return foundAt(result, 0)[0] ?? foundAt(result, 1)[0];
}

function conflictWith({ prefix, id }: RegistryTarget, kv: KeyValue): QuorateError {
  const isEntry = entryIn(prefix, kv) !== undefined;
  const cause = isEntry ? "belongs to another client" : `cannot be used, because ${kv.key} does not hold a JSON object: delete that key`;
  return errConflict(`${JSON.stringify(id)} ${cause}`, { id, modRevision: kv.modRevision });
}

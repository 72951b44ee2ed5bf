/**
 * Maintenance mode: an operator takes an instance out of traffic. The mark has no lease, so it outlives the instance. Readers of any
 * release only see the instance, so every write of it copies the mark into its status.
 *
 *     /quorate/services/<name>/.maintenance/<instance>   empty
 *     /quorate/services/<name>/<instance>                {maintenance: {reported: <its own status>}, status: "draining", …}
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errNoSuch } from "../../errors.ts";
import { stringify } from "../../json/dense-values.ts";
import { NO_LEASE, type Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { readUnder } from "../follow.ts";
import { kindPrefix, nameOfSegment } from "../names.ts";
import { deleteOp, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { objectIn } from "../stored.ts";
import type { EntryFlag } from "./entry-flag.ts";
import { readEntryKey } from "./entry-operations.ts";
import { type Value, entryIn, registryKey } from "./registry.ts";
import { servicePrefix } from "./services.ts";

const MARK_KEY = /^\/quorate\/services\/([^/]+)\/\.maintenance\/([^/]+)$/;

/** Identifies an instance of a service. */
export interface InstanceId {
  readonly name: string;
  readonly id: string;
}

export interface Mark extends InstanceId {
  /** `absent`: no instance has the ID. `overwritten`: something that ignores marks, such as a plain transaction, has written it. */
  readonly state: "applied" | "absent" | "overwritten";
}

/** The mark of an instance, for `registerEntry`. @throws QuorateError `badField` */
export function maintenanceFlag({ name, id }: InstanceId): EntryFlag {
  return { key: registryKey(ascii(`${servicePrefix(name)}.maintenance/`), id), isIn: isInMaintenance, apply: withMaintenance };
}

/** The instance that a key marks; undefined if the key is no mark. */
export function markedBy(key: Bytes): InstanceId | undefined {
  const [, name, id] = MARK_KEY.exec(key) ?? [];
  return id === undefined ? undefined : { name: nameOfSegment(name!), id: nameOfSegment(id) };
}

/** Whether a stored instance is `draining` because of a mark. */
export function isInMaintenance(value: Value): boolean {
  return value["status"] === "draining" && savedStatus(value) !== undefined;
}

function savedStatus({ maintenance }: Value): unknown {
  return (maintenance as Value | null | undefined)?.["reported"];
}

/** A stored instance with the status that it has reported itself. */
export function asReported(value: Value): Value {
  if (savedStatus(value) === undefined) return value;
  const { maintenance: _, ...own } = value;
  return isInMaintenance(value) ? { ...own, status: savedStatus(value) } : own;
}

/** An instance as it is stored with or without a mark. */
export function withMaintenance(value: Value, isMarked: boolean): Value {
  const own = asReported(value);
  if (!isMarked) return own;
  const { maintenance: _, ...fields } = own;
  // The field comes first, because checks append their result, and a renewal is recognized by its text.
  return { maintenance: { reported: own["status"] ?? "passing" }, ...fields, status: "draining" };
}

/**
 * Sets or removes a mark, and changes the instance at the same revision. Safe to repeat while the instance is registered.
 * @throws QuorateError `nothingThere` if the ID has neither an instance nor a mark, which is probably a typing error
 */
export async function setMaintenance(context: RecipeContext, at: InstanceId, isMarked: boolean, options: CallOptions = {}): Promise<void> {
  const target = { prefix: servicePrefix(at.name), id: at.id };
  const key = registryKey(target.prefix, at.id);
  const markKey = maintenanceFlag(at).key;
  for (;;) {
    const { kv } = await readEntryKey(context, target, options);
    const value = kv && entryIn(target.prefix, kv)?.value;
    if (value === undefined) {
      const marks = await readKeys(context, readOf(oneKey(markKey)), options);
      if (marks.kvs.length === 0) throw errNoSuch(`${at.name}/${at.id} is not registered, nor in maintenance`);
    }
    const writes: Operation[] = [isMarked ? putOp(markKey, EMPTY) : deleteOp(oneKey(markKey))];
    const next = value && withMaintenance(value, isMarked);
    const isUpToDate = value === next || (isMarked && isInMaintenance(value!));
    if (!isUpToDate) writes.push(putOp(key, utf8Encode(stringify(next)), NO_LEASE, true));
    const request = txnOf([modifiedAt(key, kv?.modRevision ?? 0)], [...writes, ...recordOps(context)]);
    if ((await commit(context, request, options)).succeeded) return;
  }
}

/** Reads the marks of a service, or of all services. */
export async function listMarks(context: RecipeContext, name?: string): Promise<readonly Mark[]> {
  const { kvs } = await readUnder(context, name === undefined ? kindPrefix("services") : servicePrefix(name), {});
  const values = new Map<string, Bytes>(kvs.map(({ key, value }) => [key, value]));
  return kvs.flatMap(({ key }): Mark[] => {
    const at = markedBy(key);
    if (at === undefined) return [];
    const value = objectIn(values.get(key.replace(MARK_KEY, "/quorate/services/$1/$2")) ?? EMPTY);
    if (value === undefined) return [{ ...at, state: "absent" }];
    return [{ ...at, state: isInMaintenance(value) ? "applied" : "overwritten" }];
  });
}

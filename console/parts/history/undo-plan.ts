/** What restoring keys to an earlier revision would do. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { bytesMessage, bytesOf } from "../../../client/wire/v1-messages.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { type ApiCall, send } from "../../api.ts";
import { counted } from "../units.ts";
import { type Wanted, changesIn, diffCall } from "./past.ts";

export type UndoReply = ReplyOf<"POST /v1/undo">;

export interface Step {
  readonly key: Bytes;
  readonly action: ItemOf<UndoReply["keys"]>["action"];
}

export interface Plan extends Pick<UndoReply, "revision" | "transactions"> {
  /** Deletions and kept keys first, because they are the ones that users do not expect. */
  readonly steps: readonly Step[];
}

const ORDER: readonly Step["action"][] = ["delete", "keepNewer", "keepLeased", "write", "keepRecipe"];

/** Whether a step changes its key. */
export const isDue = ({ action }: Step): boolean => action === "write" || action === "delete";

/** The keys to restore. `only` and `keepNewer` are those of `POST /v1/undo`. */
export type Selection = Wanted & { readonly only?: readonly Bytes[] | undefined; readonly keepNewer?: boolean };

export function undoCall(wanted: Selection, since: number, more: object): ApiCall {
  const keys = "key" in wanted ? { key: bytesMessage(wanted.key) } : { prefix: bytesMessage(wanted.prefix) };
  return {
    method: "POST",
    path: "/v1/undo",
    body: { ...keys, only: wanted.only?.map(bytesMessage), ...(wanted.keepNewer && { keepNewer: true }), since, ...more },
  };
}

/** Says what an undo has done, and what it has left. */
export function outcomeText({ keys }: UndoReply): string {
  const sentence = (action: Step["action"], text: (keys: string) => string): string[] => {
    const count = keys.filter((one) => one.action === action).length;
    return count === 0 ? [] : [text(counted(count, action === "keepNewer" ? "newer key" : "key"))];
  };
  return [
    ...sentence("write", (some) => `Brought back ${some}.`),
    ...sentence("delete", (some) => `Deleted ${some}.`),
    ...sentence("keepNewer", (some) => `Kept ${some}.`),
    ...sentence("keepLeased", (some) => `Left out ${some} with a time to live or a lease.`),
    ...sentence("keepRecipe", (some) => `Left out ${some} of locks, queues or the like.`),
  ].join(" ");
}

/** @throws QuorateError */
export async function planOf(wanted: Selection, since: number, signal: AbortSignal): Promise<Plan> {
  const { keys, revision, transactions } = await send<UndoReply>(
    { ...undoCall(wanted, since, { dryRun: true }), repeatable: true },
    signal,
  );
  const steps = ORDER.flatMap((action) => keys.filter((one) => one.action === action).map(({ key }) => ({ key: bytesOf(key), action })));
  return { steps, revision, transactions };
}

/** The keys that have changed between two plans, and that one of them writes or deletes. @throws QuorateError */
export async function changedBetween(wanted: Wanted, earlier: Plan, later: Plan, signal: AbortSignal): Promise<readonly Bytes[]> {
  const due = new Set([...earlier.steps, ...later.steps].filter(isDue).map(({ key }) => key));
  // Recipes change many keys, which would count against the limit of a comparison.
  const isPlain = ![...due].some((key) => key.startsWith("/quorate/"));
  const call = diffCall(wanted, { from: earlier.revision, to: later.revision }, "keysOnly", ...(isPlain ? (["plain"] as const) : []));
  return (await changesIn(call, signal)).map(({ key }) => key).filter((key) => due.has(key));
}

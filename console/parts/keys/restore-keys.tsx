/**
 * Restores keys to an earlier revision in one transaction. The dialog previews the changes; the restore fails if one of the keys has
 * changed since.
 */
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { bytesMessage, bytesOf } from "../../../client/wire/v1-messages.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { type ApiCall, send } from "../../api.ts";
import { shown } from "../../key-value.ts";
import { Action } from "../action.tsx";
import { Difference } from "../editor/difference.tsx";
import { Nothing, insteadOf } from "../failure.tsx";
import { Name } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import { type Change, type Wanted, changesIn, diffCall } from "../history/past.ts";
import { usePoll } from "../poll.ts";
import { counted } from "../units.ts";

/** Keys listed in the dialog, and those whose values are compared there. */
const LISTED_MAX = 100;
const COMPARED_MAX = 10;
/** Longer values are not compared in the dialog. */
const COMPARED_BYTES_MAX = 20_000;

const ACTIONS = {
  write: "write",
  delete: "delete",
  keepLeased: "keep, because it belongs to a lease",
  keepRecipe: "keep, because it belongs to a lock, a queue or the like",
} as const;

type Plan = ReplyOf<"POST /v1/undo">;

interface RestoreKeysProps {
  readonly wanted: Wanted;
  /** Revision of the earlier state. */
  readonly since: number;
  /** Description of the keys, for the title. */
  readonly what: string;
  readonly label?: string;
  readonly onDone?: () => void;
}

export function RestoreKeys({ what, label = "Bring back …", ...rest }: RestoreKeysProps) {
  return (
    <OpenDialog trigger={label} title={`Bring ${what} back?`}>
      {(close) => <Planned {...rest} close={close} />}
    </OpenDialog>
  );
}

function undoCall(wanted: Wanted, since: number, more: object): ApiCall {
  const keys = "key" in wanted ? { key: bytesMessage(wanted.key) } : { prefix: bytesMessage(wanted.prefix) };
  return { method: "POST", path: "/v1/undo", body: { ...keys, since, ...more } };
}

function Planned({ wanted, since, onDone, close }: Omit<RestoreKeysProps, "what" | "label"> & { readonly close: () => void }) {
  const load = async (signal: AbortSignal) => {
    const plan = await send<Plan>({ ...undoCall(wanted, since, { dryRun: true }), repeatable: true }, signal);
    const due = plan.keys.filter(({ action }) => action === "write" || action === "delete");
    const isSmall = due.length > 0 && plan.keys.length <= COMPARED_MAX;
    const values = isSmall ? await changesIn(diffCall(wanted, { from: since, to: plan.revision }), signal) : [];
    return { ...plan, due: due.length, values: new Map(values.map((change) => [change.key, change])) };
  };
  const polled = usePoll(load, Infinity, since);
  const { value: plan } = polled;
  if (plan === undefined) return insteadOf(polled, "what would change") ?? null;
  if (plan.due === 0)
    return (
      <Nothing>
        {plan.keys.length === 0 ? "All is as it was then." : "What has changed belongs to leases, locks or queues, and stays."}
      </Nothing>
    );
  return (
    <>
      <p>
        {counted(plan.due, "key")} {plan.due === 1 ? "becomes" : "become"} as {plan.due === 1 ? "it was" : "they were"} at revision {since},
        all at once. You can take that back in the same way.
      </p>
      <ul class="plan">
        {plan.keys.slice(0, LISTED_MAX).map(({ key, action }) => (
          <Planning key={JSON.stringify(key)} name={bytesOf(key)} action={action} change={plan.values.get(bytesOf(key))} />
        ))}
      </ul>
      {plan.keys.length > LISTED_MAX && <Nothing>and {counted(plan.keys.length - LISTED_MAX, "more", "more")}</Nothing>}
      <div class="bar">
        <Action
          label="Bring back"
          call={undoCall(wanted, since, { revision: plan.revision })}
          done={`Brought back ${counted(plan.due, "key")}.`}
          onDone={() => {
            close();
            onDone?.();
          }}
        />
        <button type="button" autofocus onClick={close}>
          Cancel
        </button>
      </div>
    </>
  );
}

const TONES = { write: "good", delete: "bad", keepLeased: "", keepRecipe: "" } as const;

interface PlanningProps {
  readonly name: Bytes;
  readonly action: keyof typeof ACTIONS;
  readonly change: Change | undefined;
}

function Planning({ name, action, change }: PlanningProps) {
  const isDue = action === "write" || action === "delete";
  const isConfig = action === "keepRecipe" && name.startsWith("/quorate/config/");
  return (
    <li>
      <span class={`tag ${TONES[action]}`}>{isConfig ? "keep: bring it back under Configuration" : ACTIONS[action]}</span>{" "}
      <span class="mono">
        <Name text={shown(name)} />
      </span>
      {isDue && change !== undefined && <Values before={change.after} after={change.before} title="What changes" />}
    </li>
  );
}

interface ValuesProps {
  readonly title: string;
  /** undefined: the key did not exist. */
  readonly before: Bytes | undefined;
  readonly after: Bytes | undefined;
}

/** The difference between two values, unless they are too long to be read. */
export function Values({ title, before, after }: ValuesProps) {
  const longest = Math.max(before?.length ?? 0, after?.length ?? 0);
  if (longest > COMPARED_BYTES_MAX) return <Nothing>The values are too long to be compared here.</Nothing>;
  return <Difference title={title} before={shown(before ?? ("" as Bytes))} after={shown(after ?? ("" as Bytes))} />;
}

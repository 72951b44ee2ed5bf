/**
 * The time machine: earlier states of the store, the changes since, and undo.
 *
 * Query: `at` is the revision or time shown, `to` a later one to compare it with, and `asked` the user's original input. `oldest` means
 * that the requested state may be earlier and already compacted.
 */
import { useState } from "preact/hooks";
import { momentIn } from "../../diagnosis/moments.ts";
import { keyAt, nameAt } from "../key-value.ts";
import { DeletedKeys } from "../parts/keys/deleted-keys.tsx";
import { Failure, insteadOf } from "../parts/failure.tsx";
import { Field } from "../parts/form.tsx";
import { PastChanges } from "../parts/history/past-changes.tsx";
import { PastKey, PastKeys } from "../parts/history/past-keys.tsx";
import { PastConfig, PastLocks, PastServices } from "../parts/history/past-recipes.tsx";
import { type Moment, momentAt, pastPath } from "../parts/history/past.ts";
import { usePoll } from "../parts/poll.ts";
import { Tabs } from "../parts/tabs.tsx";
import { When } from "../parts/when.tsx";
import { goTo, currentRoute } from "../router.tsx";

const VIEWS = {
  changes: "Changes",
  keys: "Keys",
  config: "Configuration",
  services: "Services",
  locks: "Locks",
  deleted: "Deleted keys",
} as const;
type View = keyof typeof VIEWS;

/** Most mistakes are noticed sooner. */
const DEFAULT_TIME = "1h ago";
const SHORTCUTS = ["10m ago", "1h ago", "yesterday"];

/** Paths: `past/VIEW`, `past/changes/PREFIX`, `past/keys/PREFIX`, `past/key/KEY`, `past/deleted/TEXT`. */
export function Past({ rest }: { readonly rest: string }) {
  const slash = rest.indexOf("/");
  const [form, of] = slash < 0 ? [rest || "changes", ""] : [rest.slice(0, slash), rest.slice(slash + 1)];
  const shown: View = form === "key" ? "keys" : Object.hasOwn(VIEWS, form) ? (form as View) : "changes";
  const { query } = currentRoute();
  /** Each submission reloads the data, because the store may have changed. */
  const [reloads, setReloads] = useState(0);
  const [at, to] = [query.get("at") ?? DEFAULT_TIME, query.get("to") ?? ""];
  const load = async (signal: AbortSignal) => ({
    from: await momentAt(momentIn(at), signal),
    to: to === "" ? undefined : await momentAt(momentIn(to), signal),
  });
  const polled = usePoll(load, Infinity, `${at}\n${to}\n${reloads}`);
  const { value: moments } = polled;
  const span = moments && { from: moments.from.revision, to: moments.to?.revision };
  return (
    <>
      <Choose key={`${at} ${to}`} asked={query.get("asked") ?? at} until={to} onShown={() => setReloads(reloads + 1)} />
      {moments === undefined ? (
        insteadOf(polled, "the state")
      ) : (
        <MomentSummary moment={moments.from} asked={query.get("asked")} isOldest={query.has("oldest")} />
      )}
      {span !== undefined && (
        <>
          <Tabs label="View" current={shown} tabs={VIEWS} pathFor={(name) => pastPath(name)} />
          {shown === "changes" && <PastChanges key={of} span={span} prefix={keyAt(of)} />}
          {form === "key" && <PastKey key={of} span={span} name={keyAt(of)} />}
          {form === "keys" && <PastKeys key={of} span={span} prefix={keyAt(of)} />}
          {shown === "config" && <PastConfig span={span} />}
          {shown === "services" && <PastServices span={span} />}
          {shown === "locks" && <PastLocks span={span} />}
          {shown === "deleted" && <DeletedKeys key={of} text={nameAt(of)} />}
        </>
      )}
    </>
  );
}

interface ChooseProps {
  readonly asked: string;
  readonly until: string;
  readonly onShown: () => void;
}

/** Accepts times such as "1h ago". The URL gets the resolved revision, so that links are stable. */
function Choose({ asked, until, onShown }: ChooseProps) {
  const [from, setFrom] = useState(asked);
  const [to, setTo] = useState(until);
  const [error, setError] = useState<unknown>(undefined);
  const show = async (since: string): Promise<void> => {
    try {
      const { revision, oldest } = await momentAt(momentIn(since));
      const later = to.trim() === "" ? undefined : String((await momentAt(momentIn(to, new Date(), "until"))).revision);
      const { rest } = currentRoute();
      // The key is encoded as one segment, because browsers would resolve the dots in `a/../b`.
      const [view = "", ...of] = rest.split("/");
      const page = of.length === 0 ? view || "changes" : `${view}/${encodeURIComponent(of.join("/"))}`;
      goTo(pastPath(page, { at: String(revision), to: later, asked: since.trim(), oldest: oldest ? "" : undefined }));
      onShown();
    } catch (failure) {
      setError(failure);
    }
  };
  return (
    <form
      class="moments"
      onSubmit={(event) => {
        event.preventDefault();
        void show(from);
      }}
    >
      <Field label="State at" value={from} onInput={setFrom} hint="10:30, yesterday 22:00, 10m ago, or a revision" />
      <Field label="Compared with" value={to} onInput={setTo} hint="Leave it empty for the current state." />
      <button class="primary">Show</button>
      {SHORTCUTS.map((text) => (
        <button key={text} type="button" class="quiet" onClick={() => void show(text)}>
          {text}
        </button>
      ))}
      {error !== undefined && <Failure error={error} />}
    </form>
  );
}

interface MomentSummaryProps {
  readonly moment: Moment;
  readonly asked: string | null;
  readonly isOldest: boolean;
}

function MomentSummary({ moment, asked, isOldest }: MomentSummaryProps) {
  const { revision, time, until, oldest, latestRevision } = moment;
  return (
    <>
      {(isOldest || oldest) && (
        <p class="notice" role="status">
          The history that is kept begins with revision {revision}. The state of “{asked ?? "then"}” may have been an earlier one, which can
          no longer be shown.
        </p>
      )}
      <p class="nothing" data-revision={revision}>
        Revision {revision}
        {time !== undefined && (
          <>
            {" "}
            of <When ms={time} />
          </>
        )}
        {revision === latestRevision
          ? ", the current state"
          : until !== undefined && (
              <>
                , unchanged until <When ms={until} />
              </>
            )}
      </p>
    </>
  );
}

/** Cluster events, newest first: leaders, members, locks, configuration, rollouts, queues, services and alarms. */
import { useState } from "preact/hooks";
import type { ItemOf, ReplyOf } from "../../core/api/v1/reply-types.ts";
import { isQuorateError } from "../../client/tiny.ts";
import { type ApiCall, MEMBER_LIST, addressesOf, isLeaderless, send } from "../api.ts";
import { nameAt, nameSegment } from "../key-value.ts";
import { AsCurl } from "../parts/action.tsx";
import type { MemberInfo } from "../parts/cluster/cluster.ts";
import { Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { OtherStores } from "../parts/namespaces/other-stores.tsx";
import { Filter } from "../parts/filter.tsx";
import { Icon, type IconName } from "../parts/icon.tsx";
import { Name } from "../parts/name.tsx";
import { usePoll } from "../parts/poll.ts";
import { When } from "../parts/when.tsx";
import { Link, currentRoute } from "../router.tsx";

const EVERY_MS = 5_000;
/** A member logs events with a short delay, but with their original time. */
const LATE_SECONDS = 10;
const PAGE = 100;
const NEW_MAX = 1_000;

/** Every store has these events, even one that no app uses. */
const CLUSTER_KINDS = new Set(["leader", "member", "alarm"]);

type Page = ReplyOf<"GET /v1/timeline">;
type Entry = ItemOf<Page["entries"]>;

/** The events loaded so far. */
interface Known extends Pick<Page, "entries" | "next" | "seenBy"> {
  /** By the monotonic clock. */
  readonly readMs: number;
}

const KINDS = {
  leader: { title: "Leaders", icon: "overview" },
  member: { title: "Members", icon: "members" },
  alarm: { title: "Alarms", icon: "incident" },
  lock: { title: "Locks", icon: "locks" },
  election: { title: "Elections", icon: "locks" },
  config: { title: "Configuration", icon: "config" },
  rollout: { title: "Rollouts", icon: "config" },
  queue: { title: "Queues", icon: "queues" },
  schedule: { title: "Schedules", icon: "schedules" },
  service: { title: "Services", icon: "services" },
} as const satisfies Readonly<Record<string, { readonly title: string; readonly icon: IconName }>>;

/** Paths: `timeline` and `timeline/NAME`. Query: `kind`, and `member` for the one to ask. */
export function Timeline({ rest }: { readonly rest: string }) {
  const name = nameAt(rest);
  const { query } = currentRoute();
  const requested = query.get("kind") ?? "";
  const kind = Object.hasOwn(KINDS, requested) ? requested : "";
  const member = query.get("member") ?? "";
  const pathFor = (of: string, at = member): string => {
    const fields = new URLSearchParams(Object.entries({ kind: of, member: at }).filter(([, value]) => value !== ""));
    return `timeline${rest === "" ? "" : `/${nameSegment(name)}`}${fields.size === 0 ? "" : `?${fields}`}`;
  };
  const listed = usePoll((signal) => send<{ readonly members: readonly MemberInfo[] }>(MEMBER_LIST, signal), Infinity);
  const members = listed.value?.members ?? [];
  const chosen = members.find((one) => one.name === member);
  const at = chosen && addressesOf(chosen, members)[0];
  const observers = members.flatMap((one) => (one.name ? [{ name: one.name, path: pathFor(kind, one.name) }] : []));
  return (
    <>
      {name !== "" && (
        <p class="path">
          <Link to="timeline">everything</Link>
          <strong>
            <Name text={name} />
          </strong>
        </p>
      )}
      <nav class="chips" aria-label="Kinds">
        <Link to={pathFor("")} current={kind === ""}>
          All
        </Link>
        {Object.entries(KINDS).map(([of, { title }]) => (
          <Link key={of} to={pathFor(of)} current={kind === of}>
            {title}
          </Link>
        ))}
      </nav>
      {(member !== "" && insteadOf(listed, "the members")) || (
        <Entries key={`${kind} ${name} ${at}`} kind={kind} name={name} at={at} observers={observers} />
      )}
    </>
  );
}

/** Loads the events that match a filter, and keeps them. */
class EventLoader {
  /** Whether the next load adds a page of older events, instead of the new ones. */
  wantsOlder = false;
  readonly #filter: string;
  readonly #at: string | undefined;
  #known: Known | undefined;

  /** @param at URL of the member to ask. Default: any */
  constructor(kind: string, name: string, at: string | undefined) {
    this.#at = at;
    this.#filter = `${kind === "" ? "" : `&kind=${kind}`}${name === "" ? "" : `&name=${encodeURIComponent(name)}`}`;
  }

  call(query: string): ApiCall {
    const path = `/v1/timeline?${query}${this.#filter}`;
    if (this.#at === undefined) return { method: "GET", path };
    return { method: "GET", path: isLeaderless.value ? `${path}&serializable` : path, at: this.#at };
  }

  async load(signal: AbortSignal): Promise<Known> {
    const known = this.#known;
    if (known === undefined) this.#known = await this.#firstPage(signal);
    else if (this.wantsOlder && known.next !== null) this.#known = await this.#withOlder(known, signal);
    else this.#known = await this.#withNewer(known, signal);
    return this.#known;
  }

  async #firstPage(signal: AbortSignal): Promise<Known> {
    const readMs = performance.now();
    return { ...(await send<Page>(this.call(`limit=${PAGE}`), signal)), readMs };
  }

  async #withOlder({ entries, next, seenBy, readMs }: Known, signal: AbortSignal): Promise<Known> {
    const page = await send<Page>(this.call(`limit=${PAGE}&before=${next}`), signal);
    this.wantsOlder = false;
    return page.seenBy === seenBy ? { entries: joined(page.entries, entries), next: page.next, seenBy, readMs } : this.#firstPage(signal);
  }

  async #withNewer(known: Known, signal: AbortSignal): Promise<Known> {
    const readMs = performance.now();
    const seconds = Math.ceil((readMs - known.readMs) / 1_000) + LATE_SECONDS;
    const { entries, seenBy } = await send<Page>(this.call(`limit=${NEW_MAX}&since=${seconds}s`), signal);
    const mayHaveGap = entries.length >= NEW_MAX || seenBy !== known.seenBy;
    return mayHaveGap ? this.#firstPage(signal) : { ...known, entries: joined(entries, known.entries), readMs };
  }
}

interface EntriesProps {
  readonly kind: string;
  readonly name: string;
  /** URL of the member to ask. Default: any. */
  readonly at: string | undefined;
  /** The members, with the paths of their timelines. */
  readonly observers: readonly { readonly name: string; readonly path: string }[];
}

/** Each member has its own log of the cluster's events. */
function SeenBy({ member, observers }: Pick<EntriesProps, "observers"> & { readonly member: string }) {
  const others = observers.filter(({ name }) => name !== member);
  // During an upgrade, a member may not name itself yet.
  if (!member || others.length === 0) return null;
  return (
    <p class="nothing" data-seen-by={member}>
      Leaders, members and alarms are shown as <Name text={member} /> has seen them, so what happened while it was down is missing. Show
      them as seen by{" "}
      {others.map(({ name, path }, index) => (
        <span key={name}>
          {index > 0 && " or "}
          <Link to={path}>
            <Name text={name} />
          </Link>
        </span>
      ))}
      .
    </p>
  );
}

function Entries({ kind, name, at, observers }: EntriesProps) {
  const [wanted, setWanted] = useState("");
  const [loader] = useState(() => new EventLoader(kind, name, at));
  const [olderRequests, setOlderRequests] = useState(0);
  const showOlder = (): void => {
    loader.wantsOlder = true;
    setOlderRequests(olderRequests + 1);
  };
  const polled = usePoll((signal) => loader.load(signal), EVERY_MS, "", olderRequests);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "the timeline");
  const text = wanted.toLowerCase();
  const found = value.entries.filter((one) => `${one.name} ${one.text} ${one.by?.user ?? ""}`.toLowerCase().includes(text));
  return (
    <>
      {error !== undefined && !(isQuorateError(error) && error.reason === "compacted") && <Failure error={error} />}
      <Filter label="Name, text or user" value={wanted} onInput={setWanted}>
        <span class="apart">
          <AsCurl call={loader.call(`limit=${PAGE}`)} />
        </span>
      </Filter>
      {(kind === "" || CLUSTER_KINDS.has(kind)) && <SeenBy member={value.seenBy} observers={observers} />}
      {value.entries.every(({ kind }) => CLUSTER_KINDS.has(kind)) && <OtherStores />}
      {found.length === 0 ? (
        <Nothing>
          {value.entries.length > 0
            ? `No matches among ${value.entries.length}.`
            : value.next === null
              ? "Nothing has happened that is still known."
              : "Nothing has happened lately."}
        </Nothing>
      ) : (
        <ol class="timeline-events" aria-label="What happened">
          {found.map((one) => (
            <EventRow key={keyOf(one)} of={one} />
          ))}
        </ol>
      )}
      {value.next !== null && (
        <div class="bar">
          <button onClick={showOlder}>Show earlier</button>
        </div>
      )}
    </>
  );
}

const keyOf = ({ time, kind, name, text }: Entry): string => JSON.stringify([time, kind, name, text]);

/** Merges entries into those loaded before, without duplicates. */
function joined(fresh: readonly Entry[], before: readonly Entry[]): readonly Entry[] {
  const existing = new Set(before.map(keyOf));
  const added = fresh.filter((one) => !existing.has(keyOf(one)));
  return added.length === 0 ? before : [...added, ...before].toSorted((a, b) => b.time - a.time || (b.revision ?? 0) - (a.revision ?? 0));
}

function EventRow({ of: { time, kind, name, text, tone, revision, by } }: { readonly of: Entry }) {
  const who = by?.user ?? by?.address;
  return (
    <li class={tone ?? ""} data-kind={kind}>
      <span class="when">
        <When ms={time} />
      </span>
      <Icon name={KINDS[kind].icon} />
      <p>
        <span class="hidden">{KINDS[kind].title}: </span>
        <Link to={`timeline/${nameSegment(name)}`}>
          <Name text={name} />
        </Link>{" "}
        <Name text={text} />
        {who !== undefined && (
          <small>
            {" "}
            by <Name text={who} />
          </small>
        )}
      </p>
      {revision !== undefined && <Link to={`past?at=${revision}`}>State then</Link>}
    </li>
  );
}

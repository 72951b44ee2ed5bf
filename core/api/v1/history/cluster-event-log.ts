/**
 * The cluster event log: changes of leaders, members and alarms, which the key history does not contain. Each member keeps a bounded local
 * log of what it observes. Nothing is written to the store.
 */
import { hexId } from "../../../bytes/hex-id.ts";
import type { Member, PeerInfo } from "../../../replica/member.ts";
import type { TransportStats } from "../../../replica/transport-port.ts";
import type { Alarm } from "../../../store/command.ts";

/** Number of events retained. */
export const CLUSTER_EVENTS_MAX = 500;
/** Suggested polling interval. Most events get their exact time regardless of it. */
export const CLUSTER_POLL_MS = 1_000;

/** Severity of an event. */
export type Tone = "good" | "warn" | "bad";

/** An entry of the cluster event log. */
export interface ClusterEvent {
  /** In milliseconds since 1970. */
  readonly time: number;
  readonly kind: "leader" | "member" | "alarm";
  /** Name of the member. */
  readonly name: string;
  /** Completes a sentence that starts with `name`. */
  readonly text: string;
  readonly tone?: Tone;
  /** Set for an alarm of a namespace. Only that namespace shows the event. */
  readonly namespace?: string;
}

/** An active alarm of a namespace. */
export interface NamespaceAlarm extends Alarm {
  readonly namespace: string;
  /** When it was raised, in milliseconds since 1970; undefined if unknown. */
  readonly since?: number | undefined;
}

export interface ClusterEventLogOptions {
  readonly member: Pick<Member, "memberId" | "status" | "members"> & { readonly store: Pick<Member["store"], "alarms"> };
  readonly namespaces?: () => readonly { readonly name: string; readonly store: Pick<Member["store"], "alarms"> }[];
  /** The connections to the other members. */
  readonly links: () => readonly Pick<TransportStats, "peer" | "connected" | "problem" | "changedAt">[];
  readonly wallMs: () => number;
  readonly version: string;
  /** Events from earlier runs of this member, oldest first. */
  readonly earlier?: readonly ClusterEvent[];
  /** Persists an event for the next run. */
  readonly keep?: (note: ClusterEvent) => void;
}

/** The cluster state at the last poll. */
interface ClusterState {
  readonly leaderId: string;
  readonly term: number;
  readonly members: readonly PeerInfo[];
  readonly alarms: readonly KeyspaceAlarm[];
}

type KeyspaceAlarm = Alarm & Pick<ClusterEvent, "namespace">;

const LOST = "cannot be reached";
const REACHED = "can be reached again";

const ALARMS: Readonly<Record<Alarm["alarm"], string>> = {
  nospace: "is full: the alarm NOSPACE was raised",
  corrupt: "has diverged from the leader: the alarm CORRUPT was raised",
};

/** When the oldest active alarm was raised; undefined if unknown. @param names the members with an active alarm */
export function alarmedSince(events: readonly ClusterEvent[], names: readonly string[]): number | undefined {
  const raised = names.map((name) => events.findLast((note) => note.kind === "alarm" && note.name === name));
  return raised
    .flatMap((note) => (note?.tone === "bad" ? note.time : []))
    .toSorted((a, b) => a - b)
    .at(0);
}

export class ClusterEventLog {
  readonly #options: ClusterEventLogOptions;
  readonly #events: ClusterEvent[];
  #seen: ClusterState | undefined;
  /** Whether each peer was connected at the last poll. Peers that never connected are absent. */
  readonly #connected = new Map<string, boolean>();

  constructor(options: ClusterEventLogOptions) {
    this.#options = options;
    this.#events = (options.earlier ?? []).slice(-CLUSTER_EVENTS_MAX);
  }

  /** Oldest first, at most `CLUSTER_EVENTS_MAX`. */
  get events(): readonly ClusterEvent[] {
    return this.#events;
  }

  /** The active alarms of all namespaces. */
  namespaceAlarms(): NamespaceAlarm[] {
    return (this.#options.namespaces?.() ?? []).flatMap(({ name, store }) =>
      store.alarms().map((alarm) => {
        const events = this.#events.filter(({ namespace }) => namespace === name);
        return { ...alarm, namespace: name, since: alarmedSince(events, [this.#nameOf(alarm.memberId)]) };
      }),
    );
  }

  /** Logs the changes since the last call. */
  poll(): void {
    const { member } = this.#options;
    const { leaderId, term, leaderSince, startedAt } = member.status();
    const now: ClusterState = { leaderId, term, members: member.members(), alarms: [...member.store.alarms(), ...this.namespaceAlarms()] };
    const before = this.#seen;
    this.#seen = now;
    if (before === undefined) this.#append({ time: startedAt, kind: "member", name: this.#nameOf(member.memberId), text: this.#started });
    if (before?.leaderId !== leaderId || before.term !== term) this.#leader(before, now, leaderSince);
    if (before !== undefined) {
      this.#members(before.members, now.members);
      this.#alarms(before.alarms, now.alarms);
    }
    this.#links();
  }

  get #started(): string {
    return `started with version ${this.#options.version}`;
  }

  #leader(before: ClusterState | undefined, { leaderId, term }: ClusterState, since: number): void {
    if (leaderId === "0") {
      // Having no leader yet is not a loss of leadership.
      if (before === undefined || before.leaderId === "0") return;
      const name = this.#nameOf(before.leaderId);
      return this.#append({ time: since, kind: "leader", name, text: "no longer leads, and no other member does yet", tone: "bad" });
    }
    const note: ClusterEvent = { time: since, kind: "leader", name: this.#nameOf(leaderId), text: `leads in term ${term}`, tone: "good" };
    // Do not log the same leader again after a restart.
    const last = this.#events.findLast(({ kind }) => kind === "leader");
    if (before !== undefined || last?.name !== note.name || last.text !== note.text) this.#append(note);
  }

  #members(before: readonly PeerInfo[], now: readonly PeerInfo[]): void {
    const time = this.#options.wallMs();
    const note = ({ id, name, peerUrls }: PeerInfo, text: string): void =>
      this.#append({ time, kind: "member", name: name || peerUrls[0] || hexId(id), text });
    for (const one of now) {
      const known = before.find(({ id }) => id === one.id);
      if (known === undefined) note(one, one.learner ? "was added as a learner" : "was added");
      else if (known.learner && !one.learner) note(one, "was promoted to a voter");
    }
    for (const one of before) if (!now.some(({ id }) => id === one.id)) note(one, "was removed from the cluster");
  }

  #alarms(before: readonly KeyspaceAlarm[], now: readonly KeyspaceAlarm[]): void {
    const time = this.#options.wallMs();
    const isIn = (all: readonly KeyspaceAlarm[], { alarm, memberId, namespace }: KeyspaceAlarm): boolean =>
      all.some((one) => one.alarm === alarm && one.memberId === memberId && one.namespace === namespace);
    const note = ({ memberId, namespace }: KeyspaceAlarm, text: string, tone: Tone): void =>
      this.#append({ time, kind: "alarm", name: this.#nameOf(memberId), text, tone, ...(namespace === undefined ? {} : { namespace }) });
    for (const one of now) if (!isIn(before, one)) note(one, ALARMS[one.alarm], "bad");
    for (const one of before) if (!isIn(now, one)) note(one, `no longer has the alarm ${one.alarm.toUpperCase()}`, "good");
  }

  /** A member that was never connected may not have been started yet. */
  #links(): void {
    for (const { peer, connected, problem, changedAt } of this.#options.links()) {
      const before = this.#connected.get(peer) ?? (this.#wasLost(peer) ? false : undefined);
      if (before === connected || (before === undefined && !connected)) continue;
      this.#connected.set(peer, connected);
      if (before === undefined) continue;
      const about = { time: changedAt ?? this.#options.wallMs(), kind: "member", name: this.#nameOf(peer) } as const;
      const here = this.#nameOf(this.#options.member.memberId);
      if (connected) this.#append({ ...about, text: `${REACHED} from ${here}`, tone: "good" });
      else this.#append({ ...about, text: `${LOST} from ${here}${problem === null ? "" : `: ${problem}`}`, tone: "bad" });
    }
  }

  /** Whether the log ends with the loss of a peer, so that its return is news also after a restart. */
  #wasLost(peer: string): boolean {
    const name = this.#nameOf(peer);
    const last = this.#events.findLast((note) => note.name === name && [LOST, REACHED].some((start) => note.text.startsWith(start)));
    return last?.text.startsWith(LOST) === true;
  }

  #nameOf(id: string): string {
    const name = this.#options.member.members().find((one) => one.id === id)?.name ?? "";
    return name === "" ? hexId(id) : name;
  }

  #append(note: ClusterEvent): void {
    const whole = { ...note, time: Math.floor(note.time) };
    this.#events.push(whole);
    if (this.#events.length > CLUSTER_EVENTS_MAX) this.#events.shift();
    this.#options.keep?.(whole);
  }
}

/**
 * What happened to the cluster itself: its leaders, members and alarms. The history of the keys does not tell that. So each member notes what it
 * sees, and forgets the oldest notes. Nothing is written to the store for it.
 */
import { hexId } from "../../../bytes/hex-id.ts";
import type { Member, PeerInfo } from "../../../replica/member.ts";
import type { TransportStats } from "../../../replica/transport-port.ts";
import type { Alarm } from "../../../store/command.ts";

/** Number of notes that are kept. */
export const NOTES_MAX = 500;
/** How often a member should look. The notes have the exact times of most changes, however seldom it does. */
export const CHRONICLE_LOOK_MS = 1_000;

/** How good or bad it is. */
export type Tone = "good" | "warn" | "bad";

/** Something that happened to the cluster. */
export interface Note {
  /** In milliseconds since 1970. */
  readonly time: number;
  readonly kind: "leader" | "member" | "alarm";
  /** Name of the member. */
  readonly name: string;
  /** What it did, to be read after its name. */
  readonly text: string;
  readonly tone?: Tone;
  /** Set for an alarm of a namespace. Only that namespace shows the event. */
  readonly namespace?: string;
}

export interface ChronicleOptions {
  readonly member: Pick<Member, "memberId" | "status" | "members"> & { readonly store: Pick<Member["store"], "alarms"> };
  readonly namespaces?: () => readonly { readonly name: string; readonly store: Pick<Member["store"], "alarms"> }[];
  /** The connections to the other members. */
  readonly links: () => readonly Pick<TransportStats, "peer" | "connected" | "problem" | "changedAt">[];
  readonly wallMs: () => number;
  readonly version: string;
  /** Notes of earlier processes of this member, the oldest first. */
  readonly earlier?: readonly Note[];
  /** Keeps a note for the next process. */
  readonly keep?: (note: Note) => void;
}

/** What was seen at the last look. */
interface Seen {
  readonly leaderId: string;
  readonly term: number;
  readonly members: readonly PeerInfo[];
  readonly alarms: readonly KeyspaceAlarm[];
}

type KeyspaceAlarm = Alarm & Pick<Note, "namespace">;

const ALARMS: Readonly<Record<Alarm["alarm"], string>> = {
  nospace: "is full: the alarm NOSPACE was raised",
  corrupt: "has other data than the leader: the alarm CORRUPT was raised",
};

/** When the first of the alarms that are active was raised; undefined if nobody here knows. @param names of the members that have one */
export function alarmedSince(notes: readonly Note[], names: readonly string[]): number | undefined {
  const raised = names.map((name) => notes.findLast((note) => note.kind === "alarm" && note.name === name));
  return raised
    .flatMap((note) => (note?.tone === "bad" ? note.time : []))
    .toSorted((a, b) => a - b)
    .at(0);
}

export class Chronicle {
  readonly #options: ChronicleOptions;
  readonly #notes: Note[];
  #seen: Seen | undefined;
  /** Whether each other member was connected. One that has never been is missing. */
  readonly #connected = new Map<string, boolean>();

  constructor(options: ChronicleOptions) {
    this.#options = options;
    this.#notes = (options.earlier ?? []).slice(-NOTES_MAX);
  }

  /** The oldest first, at most `NOTES_MAX`. */
  get notes(): readonly Note[] {
    return this.#notes;
  }

  /** Notes what has changed since the last call. */
  look(): void {
    const { member } = this.#options;
    const { leaderId, term, leaderSince, startedAt } = member.status();
    const namespaces = this.#options.namespaces?.() ?? [];
    const namespaceAlarms = namespaces.flatMap(({ name, store }) => store.alarms().map((alarm) => ({ ...alarm, namespace: name })));
    const now: Seen = { leaderId, term, members: member.members(), alarms: [...member.store.alarms(), ...namespaceAlarms] };
    const before = this.#seen;
    this.#seen = now;
    if (before === undefined) this.#note({ time: startedAt, kind: "member", name: this.#nameOf(member.memberId), text: this.#started });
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

  #leader(before: Seen | undefined, { leaderId, term }: Seen, since: number): void {
    if (leaderId === "0") {
      // Until the first leader is known, none was lost.
      if (before === undefined || before.leaderId === "0") return;
      const name = this.#nameOf(before.leaderId);
      return this.#note({ time: since, kind: "leader", name, text: "no longer leads, and no other member does yet", tone: "bad" });
    }
    const note: Note = { time: since, kind: "leader", name: this.#nameOf(leaderId), text: `leads in term ${term}`, tone: "good" };
    // A member that starts again finds the same leader.
    const last = this.#notes.findLast(({ kind }) => kind === "leader");
    if (before !== undefined || last?.name !== note.name || last.text !== note.text) this.#note(note);
  }

  #members(before: readonly PeerInfo[], now: readonly PeerInfo[]): void {
    const time = this.#options.wallMs();
    const note = ({ id, name, peerUrls }: PeerInfo, text: string): void =>
      this.#note({ time, kind: "member", name: name || peerUrls[0] || hexId(id), text });
    for (const one of now) {
      const known = before.find(({ id }) => id === one.id);
      if (known === undefined) note(one, one.learner ? "was added, and learns what the others know" : "was added");
      else if (known.learner && !one.learner) note(one, "votes from now on");
    }
    for (const one of before) if (!now.some(({ id }) => id === one.id)) note(one, "was removed from the cluster");
  }

  #alarms(before: readonly KeyspaceAlarm[], now: readonly KeyspaceAlarm[]): void {
    const time = this.#options.wallMs();
    const isIn = (all: readonly KeyspaceAlarm[], { alarm, memberId, namespace }: KeyspaceAlarm): boolean =>
      all.some((one) => one.alarm === alarm && one.memberId === memberId && one.namespace === namespace);
    const note = ({ memberId, namespace }: KeyspaceAlarm, text: string, tone: Tone): void =>
      this.#note({ time, kind: "alarm", name: this.#nameOf(memberId), text, tone, ...(namespace === undefined ? {} : { namespace }) });
    for (const one of now) if (!isIn(before, one)) note(one, ALARMS[one.alarm], "bad");
    for (const one of before) if (!isIn(now, one)) note(one, `no longer has the alarm ${one.alarm.toUpperCase()}`, "good");
  }

  /** A member that was never connected may not have been started yet. */
  #links(): void {
    for (const { peer, connected, problem, changedAt } of this.#options.links()) {
      const before = this.#connected.get(peer);
      if (before === connected || (before === undefined && !connected)) continue;
      this.#connected.set(peer, connected);
      if (before === undefined) continue;
      const about = { time: changedAt ?? this.#options.wallMs(), kind: "member", name: this.#nameOf(peer) } as const;
      const here = this.#nameOf(this.#options.member.memberId);
      if (connected) this.#note({ ...about, text: `can be reached again from ${here}`, tone: "good" });
      else this.#note({ ...about, text: `cannot be reached from ${here}${problem === null ? "" : `: ${problem}`}`, tone: "bad" });
    }
  }

  #nameOf(id: string): string {
    const name = this.#options.member.members().find((one) => one.id === id)?.name ?? "";
    return name === "" ? hexId(id) : name;
  }

  #note(note: Note): void {
    const whole = { ...note, time: Math.floor(note.time) };
    this.#notes.push(whole);
    if (this.#notes.length > NOTES_MAX) this.#notes.shift();
    this.#options.keep?.(whole);
  }
}

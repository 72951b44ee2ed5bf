/** What `Solo` and `StoredSolo` have in common: the parts of the consensus that would involve peers, and group commit. */
import { errNoLeader, errUnsupported } from "../../errors.ts";
import type { Entry } from "../../raft/types.ts";
import type { ConsensusMember, MemberMeta } from "./consensus-port.ts";
import { PENDING_BYTES_MAX, PENDING_PROPOSALS_MAX } from "../limits.ts";
import type { Identity } from "../log-storage-port.ts";

/** Implements the parts of `Consensus` that involve peers, for a member that has none. */
export abstract class WithoutPeers {
  abstract readonly identity: Identity;
  /** Without peers, starts need not be distinguished. */
  readonly startId = 0;
  readonly lacksSnapshot = false;
  readonly #meta: MemberMeta;

  /** @param meta how this member appears in the list of members */
  constructor(meta: MemberMeta) {
    this.#meta = meta;
  }

  tick(): void {} // there are no timeouts without peers

  callLeader(): Promise<unknown> {
    return Promise.reject(errNoLeader()); // this member always leads, so it is only called after the member has stopped
  }

  members(): readonly ConsensusMember[] {
    return [{ id: this.identity.memberId, learner: false, meta: this.#meta }];
  }

  raftStatus(): null {
    return null;
  }

  changeMembership(): Promise<void> {
    return Promise.reject(errUnsupported("quorate: membership cannot be changed: this runtime does not support peers"));
  }

  transferLeadership(): void {
    throw errUnsupported("quorate: leadership cannot be transferred: this runtime does not support peers");
  }
}

/** Collects entries while a write is in progress, so that they share the next one (group commit). */
export class EntryBatcher {
  readonly #write: () => void;
  readonly #defer: (task: () => void) => void;
  #entries: Entry[] = [];
  #count = 0;
  #bytes = 0;
  #planned = false;

  /**
   * @param write called soon after an entry was added; must do nothing while another write is in progress
   * @param defer runs a task a little later, so that proposals made until then share one write. Default: `queueMicrotask`
   */
  // The arrow function is needed: `defer` is called as a method below, and browsers throw if queueMicrotask is called with another `this`.
  constructor(write: () => void, defer: (task: () => void) => void = (task) => queueMicrotask(task)) {
    this.#write = write;
    this.#defer = defer;
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  /** Whether this many more bytes fit the limits, which include entries being written. */
  hasCapacity(bytes: number): boolean {
    return this.#count < PENDING_PROPOSALS_MAX && this.#bytes + bytes <= PENDING_BYTES_MAX;
  }

  add(entry: Entry): void {
    this.#entries.push(entry);
    this.#count++;
    this.#bytes += entry.data.length;
    if (this.#planned) return;
    this.#planned = true;
    this.#defer(() => {
      this.#planned = false;
      this.#write();
    });
  }

  /** Takes all collected entries to write them now. `settled` must be called when they are durable. */
  take(): readonly Entry[] {
    const entries = this.#entries;
    this.#entries = [];
    return entries;
  }

  /** Releases the capacity that these entries occupied. */
  settled(entries: readonly Entry[]): void {
    for (const entry of entries) this.#bytes -= entry.data.length;
    this.#count -= entries.length;
  }
}

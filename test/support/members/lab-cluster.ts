/**
 * Three complete members in one process and in virtual time, for tests of recipes on a cluster with faults.
 *
 * Members can be killed, which loses unsynced data, and cut off from each other.
 *
 * The lab records every revision once, and checks that all members have the same content for it.
 */
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, type MemoryTransport } from "./memory-transport.ts";
import { ZERO } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { errNoLeader, errTimeout } from "../../../core/errors.ts";
import { Xoshiro128 } from "../../../core/raft/prng.ts";
import { readOf } from "../../../core/recipes/requests.ts";
import type { Member } from "../../../core/replica/member.ts";
import { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { Replica } from "../../../core/replica/replica.ts";
import type { KeyValue, LeaseId } from "../../../core/store/command.ts";
import type { RevisionRecord } from "../../../core/store/version-store-port.ts";
import { type Revision, STARTED_AT, randomBytes } from "../../../testing/memory-member.ts";
import type { VirtualTime } from "../../../testing/virtual-time.ts";
import { SeededRandom } from "../random/seeded-random.ts";

export const IDS = ["1", "2", "3"] as const;
export type Id = (typeof IDS)[number];
const TICK_MS = 100;
const CALL_MS = 2_000;

interface Up {
  readonly replica: Replica;
  readonly consensus: RaftConsensus;
  readonly transport: MemoryTransport;
  /** Rejects when the member is killed. */
  readonly dies: Promise<never>;
  readonly die: () => void;
}

interface LabOptions {
  readonly quotaBytes?: number;
  readonly leasesMax?: number | undefined;
  /** The election timeout, in ticks of 100 ms. */
  readonly electionTicks?: number | undefined;
  /** The store of `keyspace`, `keys`, `leases`, `revision` and `compact`. Default: the default store. */
  readonly namespace?: string | undefined;
  /** Whether the members tell each other of their shortages. Otherwise each one takes its own for that of the cluster. */
  readonly reportsShortages?: boolean | undefined;
}

export class LabCluster {
  readonly history: Revision[] = [];
  /** Descriptions of revisions that differ between members, and of members that failed. */
  readonly differences: string[] = [];
  /** How long a message between members takes. */
  delayMs: (from: Id, to: Id) => number = () => this.#rng.int(1, 8);
  /** Time after which members close a connection that has lost a message. */
  closeAfterMs = CALL_MS;
  /** The members whose logs have no room. */
  readonly fullDisks = new Set<Id>();
  readonly #time: VirtualTime;
  readonly #rng: SeededRandom;
  readonly #prng: Xoshiro128;
  readonly #network: MemoryNetwork;
  readonly #disks = new Map<Id, MemoryLogDisk>(IDS.map((id) => [id, new MemoryLogDisk()]));
  readonly #up = new Map<Id, Up>();
  readonly #cuts = new Set<string>();
  /** Pairs of members whose connection is about to be closed. */
  readonly #breaking = new Set<string>();
  readonly #seen = new Map<number, string>();
  readonly #quotaBytes: number;
  readonly #leasesMax: number | undefined;
  readonly #electionTicks: number | undefined;
  readonly #namespace: string | undefined;
  readonly #reportsShortages: boolean;
  #closed = false;

  private constructor(time: VirtualTime, seed: number, options: LabOptions) {
    const { quotaBytes = 2 ** 30, leasesMax, electionTicks, namespace, reportsShortages = false } = options;
    this.#reportsShortages = reportsShortages;
    this.#electionTicks = electionTicks;
    this.#leasesMax = leasesMax;
    this.#namespace = namespace;
    this.#quotaBytes = quotaBytes;
    this.#time = time;
    this.#rng = new SeededRandom(seed, "members");
    this.#prng = new Xoshiro128(seed, "members' bytes");
    this.#network = new MemoryNetwork((deliver, from, to) => {
      this.#time.after(this.delayMs(from as Id, to as Id), () => {
        if (this.#reaches(from as Id, to as Id)) deliver();
        else this.#dropped(from as Id, to as Id);
      });
    });
  }

  static async start(time: VirtualTime, seed: number, options: LabOptions = {}): Promise<LabCluster> {
    const cluster = new LabCluster(time, seed, options);
    for (const id of IDS) await cluster.#start(id);
    cluster.#tick();
    await time.run(cluster.#untilLed());
    return cluster;
  }

  // ---- members

  async #start(id: Id): Promise<void> {
    const disk = this.#disks.get(id)!;
    const transport = this.#network.transport(id);
    const meta = (one: string) => ({ name: `m${one}`, peerUrls: [`http://${one}:2380`], clientUrls: [`http://${one}:2379`] });
    const consensus = new RaftConsensus({
      storage: Object.assign(new MemoryLogStorage(disk), { shortage: () => (this.fullDisks.has(id) ? "the disk is full" : null) }),
      transport,
      begin: async () => ({
        identity: { clusterId: "77", memberId: id, diskId: `9${id}` },
        founding: IDS.map((one) => ({ id: one, meta: meta(one) })),
        joinIndex: 0,
        bootstrapPeers: [],
      }),
      ...(this.#electionTicks !== undefined && { limits: { electionTicks: this.#electionTicks } }),
      seed: this.#rng.int(1, 1_000_000),
      onNotice: () => {},
    });
    const replica = new Replica({
      consensus,
      ...(this.#reportsShortages && { peers: consensus }),
      clock: { wallMs: () => STARTED_AT + this.#time.now, monotonicMs: () => this.#time.now },
      randomBytes: (count) => randomBytes(this.#prng, count),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: 1_000_000,
      quotaBytes: this.#quotaBytes,
      ...(this.#leasesMax !== undefined && { leasesMax: this.#leasesMax }),
      autoCompaction: { mode: "off" },
      strictReconfigCheck: true,
      attributes: () => null,
      onFailed: (error) => {
        if (this.#up.get(id)?.replica === replica) this.differences.push(`member ${id} failed: ${error.message}`);
      },
      onRemoved: () => {},
      onNotice: () => {},
      onCommit: (record) => this.#committed(id, record),
      diskBytes: () => 0,
      logReserve: () => "ok",
    });
    let die = (): void => {};
    const dies = new Promise<never>((_, reject) => (die = () => reject(errTimeout())));
    dies.catch(() => {}); // the callers that race against it handle the error
    this.#up.set(id, { replica, consensus, transport, dies, die });
    await replica.start();
  }

  #tick(): void {
    if (this.#closed) return;
    for (const { replica } of this.#up.values()) replica.tick();
    this.#time.after(TICK_MS, () => this.#tick());
  }

  #reaches(from: Id, to: Id): boolean {
    return this.#up.has(from) && this.#up.has(to) && !this.#cuts.has(`${from}${to}`);
  }

  get leader(): Id | undefined {
    return [...this.#up].find(([, { consensus }]) => consensus.status().leading)?.[0];
  }

  /** Whether a member considers itself the leader. An isolated one does until its election timeout. */
  isLeading(id: Id): boolean {
    return this.#up.get(id)?.consensus.status().leading ?? false;
  }

  /** The replica of a running member. A restart replaces it. */
  replica(id: Id): Replica {
    return this.#up.get(id)!.replica;
  }

  /** Sends a call of docs/formats/peer.md from a follower to the leader. */
  callLeader(request: unknown): Promise<unknown> {
    return this.#up.get(IDS.find((id) => id !== this.leader)!)!.consensus.callLeader(request, CALL_MS);
  }

  /** The store under test on a running member. */
  keyspace(id: Id): Member {
    return this.#select(this.#up.get(id)!);
  }

  #select({ replica }: Up): Member {
    return this.#namespace === undefined ? replica : replica.namespace(this.#namespace);
  }

  async #untilLed(): Promise<void> {
    while (this.leader === undefined) await this.#time.sleep(TICK_MS);
  }

  /** Kills a member as with `kill -9`. It restarts after `downMs` with the data that was durable. */
  kill(id: Id, downMs: number): void {
    const member = this.#up.get(id);
    if (member === undefined) return;
    this.#up.delete(id);
    this.#network.detach(id, member.transport);
    this.#disks.get(id)!.crash();
    member.die();
    this.#time.after(downMs, () => {
      if (!this.#closed) void this.#start(id);
    });
  }

  /** Cuts a member off from both others, in both directions. */
  isolate(id: Id, forMs: number): void {
    const links = IDS.filter((other) => other !== id).flatMap((other) => [`${id}${other}`, `${other}${id}`]);
    for (const link of links) this.#cuts.add(link);
    this.#time.after(forMs, () => links.forEach((link) => this.#cuts.delete(link)));
  }

  /**
   * Closes a connection some time after it lost a message. Requests that wait for the lost message then fail instead of waiting forever.
   */
  #dropped(from: Id, to: Id): void {
    if (this.#breaking.has(from + to)) return;
    this.#breaking.add(from + to);
    this.#time.after(this.closeAfterMs, () => {
      this.#breaking.delete(from + to);
      this.#up.get(from)?.transport.failCalls(to);
      this.#up.get(to)?.transport.failCalls(from);
    });
  }

  // ---- history and content of the store

  #committed(id: Id, { revision, kvs }: RevisionRecord): void {
    const text = JSON.stringify(kvs);
    const before = this.#seen.get(revision);
    if (before !== undefined) {
      if (before !== text) this.differences.push(`revision ${revision}: member ${id} has ${text}, another member has ${before}`);
      return;
    }
    this.#seen.set(revision, text);
    const events = kvs.map((kv) => ({ type: kv.version === 0 ? ("delete" as const) : ("put" as const), kv, prev: null }));
    this.history.push({ revision, at: this.#time.now, events });
  }

  /** A replica reports only the commits of its default store, so a namespace is compared by its final content. */
  #compareNamespace(): void {
    const contents = new Map<number, string>();
    for (const [id, up] of this.#up) {
      const { store } = this.#select(up);
      const text = JSON.stringify(store.range(readOf({ key: ZERO, end: ZERO })).kvs);
      if (text !== (contents.get(store.revision) ?? text))
        this.differences.push(`revision ${store.revision}: the namespace differs on member ${id}`);
      contents.set(store.revision, text);
    }
  }

  #newest(): Up {
    const all = [...this.#up.values()];
    if (all.length === 0) throw errNoLeader();
    return all.reduce((best, one) => (this.#select(one).store.revision > this.#select(best).store.revision ? one : best));
  }

  keys(prefix = ""): readonly KeyValue[] {
    const bytes = utf8Encode(prefix);
    return this.#select(this.#newest())
      .store.range(readOf({ key: ZERO, end: ZERO }))
      .kvs.filter(({ key }) => key.startsWith(bytes));
  }

  leases(): readonly LeaseId[] {
    return this.#select(this.#newest()).store.leaseIds();
  }

  get revision(): number {
    return this.#select(this.#newest()).store.revision;
  }

  /** Compacts the history up to the current revision, if a member is able to. */
  async compact(): Promise<void> {
    if (this.#up.size === 0) return;
    const newest = this.#newest();
    const member = this.#select(newest);
    const { revision, compactedRevision } = member.store;
    if (revision > compactedRevision) await Promise.race([member.propose({ kind: "compact", revision }), newest.dies]).catch(() => {});
  }

  async close(): Promise<void> {
    if (this.#namespace !== undefined) this.#compareNamespace();
    this.#closed = true;
    const members = [...this.#up.values()];
    this.#up.clear();
    for (const { die } of members) die();
    await Promise.all(members.map(({ replica }) => replica.stop().catch(() => {})));
  }
}

/**
 * One simulated member: a machine with a disk, and the process that currently runs on it, if any. The disk survives the processes.
 *
 * A process consists of the real components, connected as in runtime-node: Replica, RaftConsensus and FileLogStorage.
 */
import { SEGMENT_HEADER_BYTES } from "../../../adapters/file-storage/segment.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { membersOf } from "../../../core/raft/config-change.ts";
import { DEFAULT_LIMITS } from "../../../core/raft/limits.ts";
import type { NodeId } from "../../../core/raft/types.ts";
import type { Beginning } from "../../../core/replica/consensus/log-beginning.ts";
import { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { Replica } from "../../../core/replica/replica.ts";
import type { Identity } from "../../../core/replica/log-storage-port.ts";
import type { StateMachine } from "../../../core/store/state-machine.ts";
import { LATEST_STATE_VERSION, MINIMUM_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { SimulatedDisk, hostError } from "../../support/storage/simulated-disk.ts";
import { SeededRandom } from "../../support/random/seeded-random.ts";
import { Violation, demand } from "../violation.ts";
import { Life } from "./life.ts";
import { RecordedConsensus } from "./ledger.ts";
import { SimulatedTransport } from "./network.ts";
import { Promises } from "./promises.ts";
import { LogRecord, RecordedLog } from "./recorded-log.ts";
import type { Simulation } from "./simulation.ts";
import { SlowDisk } from "./slow-disk.ts";
import { TICK_MS } from "./swarm.ts";
import { Observer } from "./truth.ts";

const WALL_START_MS = 1_700_000_000_000;

export type Death = "kill" | "power";

/** The parts of a running process. */
export interface Running {
  readonly life: Life;
  readonly replica: Replica;
  readonly consensus: RecordedConsensus;
  readonly raft: RaftConsensus;
  readonly transport: SimulatedTransport;
  /** Whether it has recovered and serves requests. */
  ready: boolean;
}

export class Member {
  readonly name: string;
  readonly url: string;
  readonly founder: boolean;
  /** A decimal number. null for a joining member that does not know its id yet. */
  id: NodeId | null;
  disk = new SimulatedDisk();
  running: Running | null = null;
  /** Whether the member was removed from the cluster or given up. It never returns. */
  gone = false;
  /** Whether its data is lost, or will be refused by the others. An operator must replace the member. */
  lost = false;
  /** Files in which a bit was flipped since the last successful start. */
  readonly #rotten = new Set<string>();
  /** Capacity of the disk in bytes. */
  #capacity = Infinity;
  /** A copy of its disk from after one of its first starts, and how often the storage had been opened until then. */
  #copy: { readonly disk: SimulatedDisk; readonly boot: number } | null = null;
  /** Whether an older copy replaced its disk, and it may not have regained yet what it had promised since. */
  #hasForgotten = false;
  /** The latest configuration that it knows, and since when. */
  #newest = { configIndex: 0, since: 0 };
  /** Number of processes so far. */
  lives = 0;
  /** The newest state-machine version that its build supports. */
  rules: number;
  #promises = new Promises();
  #record = new LogRecord();
  /** The disk that must contain what these two have recorded. */
  #recordedOn = this.disk;
  /** Speed of its clock, and offset of its wall clock in milliseconds. */
  rate: number;
  wallOffset: number;
  readonly #simulation: Simulation;
  readonly #rng: SeededRandom;
  readonly #builds: SeededRandom;

  constructor(simulation: Simulation, name: string, id: NodeId | null) {
    this.#simulation = simulation;
    this.#rng = new SeededRandom(simulation.seed, `member ${name}`);
    this.name = name;
    this.url = `http://${name}:2380`;
    this.founder = id !== null;
    this.id = id;
    const { drift } = simulation.swarm;
    this.rate = 1 + drift * (2 * this.#rng.real() - 1);
    this.wallOffset = drift === 0 ? 0 : this.#rng.int(-60_000, 60_000);
    this.#builds = new SeededRandom(simulation.seed, `builds of ${name}`);
    // New members get the newest build, because the cluster may already use its state-machine version.
    this.rules =
      this.founder && simulation.swarm.oldBuilds ? this.#builds.int(MINIMUM_STATE_VERSION, LATEST_STATE_VERSION) : LATEST_STATE_VERSION;
  }

  /** Whether it may refuse to start, because a bit on its disk was flipped. */
  get isDoubtful(): boolean {
    return this.running === null && this.#rotten.size > 0;
  }

  /** Whether it may have forgotten what it promised, so that no quorum can count on it. */
  get isForgetful(): boolean {
    if (this.#hasForgotten && this.up) {
      const { raft } = this.running!;
      const published = raft.members().find(({ id }) => id === this.id)?.meta.start;
      if (!raft.isAmnesiac && published === raft.startId) this.#hasForgotten = false;
    }
    return this.#hasForgotten;
  }

  get up(): boolean {
    return this.running?.ready === true && this.running.life.alive;
  }

  /** Time of its monotonic clock in milliseconds. */
  monotonicMs(): number {
    return 5000 + this.#simulation.engine.now * this.rate * this.#simulation.swarm.timeScale;
  }

  wallMs(): number {
    return Math.floor(WALL_START_MS + this.monotonicMs() + this.wallOffset);
  }

  /** Starts a process on the current disk. */
  start(): void {
    const simulation = this.#simulation;
    const life = new Life(simulation.engine, ++this.lives);
    if (this.lives > 1 && this.#builds.hit(0.5)) this.rules = this.#builds.int(this.rules, LATEST_STATE_VERSION);
    if (this.#recordedOn !== this.disk) {
      // The disk was replaced.
      this.#promises = new Promises();
      this.#record = new LogRecord();
    }
    this.#recordedOn = this.disk;
    this.disk.capacity = this.#capacity;
    life.mayFail = this.isFull || this.#hasForgotten;
    simulation.note(`${this.name} starts, life ${life.number}`);
    simulation.count(this.lives === 1 ? "start" : "restart");
    // Either the whole machine ends or only the process, whose write is in the cache then.
    this.disk.onDeath = () => this.#died(life, this.#builds.hit(0.5) ? "power" : "kill", "in a step of the disk");
    if (this.#rng.hit(simulation.swarm.inStep * 0.1)) {
      this.disk.dieAtStep = this.disk.steps + this.#rng.int(1, 25);
      simulation.count("crash in recovery");
    }
    this.running = this.#wire(life);
    const { running } = this;
    running.replica.start().then(
      () => {
        if (!life.alive) return;
        this.#checked(() => this.#recovered(running));
        if (this.#rotten.size > 0) simulation.count("flipped bit: did no harm");
        this.#rotten.clear();
        running.ready = true;
        this.#tick(life);
        simulation.started(this);
      },
      (error: unknown) => this.#startFailed(life, error),
    );
  }

  #wire(life: Life): Running {
    const simulation = this.#simulation;
    const { swarm, engine } = simulation;
    const latency = (): number => {
      const { diskMean, diskStall } = simulation.swarm;
      if (this.#rng.hit(diskStall)) {
        simulation.count("disk stall");
        return this.#rng.exponential(20 * TICK_MS);
      }
      return this.#rng.exponential(diskMean);
    };
    const storage = new RecordedLog({
      name: this.name,
      life,
      record: this.#record,
      disk: this.disk,
      isDamaged: () => this.#rotten.size > 0,
      onFault: (error) => engine.fail(error),
      directory: "/data",
      segmentBytes: swarm.segmentBytes,
      schedule: (ms, act) => {
        let wanted = true;
        life.after(ms, () => wanted && act());
        return () => void (wanted = false);
      },
      fileSystem: new SlowDisk(this.disk, life, latency),
      now: () => this.wallMs(),
    });
    let claimed: Identity | null = null;
    const promises = this.#promises;
    const transport = new SimulatedTransport({
      network: simulation.network,
      life,
      id: this.id ?? this.url,
      onSend: (message) => this.#checked(() => promises.sent(message)),
      claim: () => ({
        id: raft.identity.memberId,
        boot: raft.boot,
        diskId: raft.identity.diskId,
        rules: this.rules,
        starts: raft.starts,
        amnesiac: raft.isAmnesiac,
      }),
    });
    const notice = (level: "info" | "warn", message: string, details?: Record<string, unknown>): void => {
      if (life.alive) simulation.note(`${this.name} ${level}: ${message} ${details === undefined ? "" : JSON.stringify(details)}`);
    };
    const raft = new RaftConsensus({
      storage,
      transport,
      begin: async (known) => {
        const beginning = await this.#begin(life, known ?? claimed);
        claimed = beginning.identity;
        return beginning;
      },
      limits: swarm.limits,
      ...(swarm.defers ? { defer: (task: () => void) => life.after(0, task) } : {}),
      seed: this.#rng.int(0, 2 ** 31 - 1),
      onRepairs: () => simulation.count(this.#rotten.size === 0 ? "recovery repaired a torn tail" : "flipped bit: passed over"),
      onNotice: notice,
    });
    const observer = new Observer(simulation.truth, this.name);
    const consensus = new RecordedConsensus({
      inner: raft,
      ledger: simulation.ledger,
      life,
      stateHash: () => replica.store.hash(),
      onLeadership: (leading, term) => {
        simulation.note(`${this.name} ${leading ? "leads" : "follows"} in term ${term}`);
        if (leading) simulation.count("leader elected");
      },
      onState: (fresh) => {
        simulation.witness.state(this.name, consensus.applied, replica.store as StateMachine);
        observer.look(replica.store);
        for (const { command } of fresh) {
          if (command?.kind === "rules") this.#checked(() => simulation.raised(command.rules, raft.config));
          if (command?.kind === "leaseRevoke" && command.term !== 0 && replica.store.lease(command.id) === undefined) {
            simulation.clients.expired(command.id);
          }
        }
      },
      onFault: (error) => engine.fail(error as Error),
    });
    const replica: Replica = new Replica({
      consensus,
      peers: raft,
      clock: { wallMs: () => this.wallMs(), monotonicMs: () => this.monotonicMs() },
      randomBytes: (count) => Uint8Array.from({ length: count }, () => this.#rng.int(0, 255)),
      pause: () => life.sleep(0.1),
      tickMs: TICK_MS * swarm.timeScale,
      snapshotEntries: swarm.snapshotEntries,
      quotaBytes: swarm.quotaBytes,
      watchLimits: swarm.watchLimits,
      upgradeHoldMs: swarm.upgradeHoldMs,
      autoCompaction: { mode: "off" },
      strictReconfigCheck: swarm.strictReconfigCheck,
      attributes: () => ({ name: this.name, clientUrls: [`http://${this.name}:2379`], peerUrls: [this.url], rules: this.rules }),
      onFailed: (error) => this.#failed(life, error),
      onRemoved: () => this.#removed(life),
      onNotice: notice,
      diskBytes: () => 0,
      logReserve: () => storage.reserve(),
    });
    return { life, replica, consensus, raft, transport, ready: false };
  }

  /**
   * Determines how to start, like runtime-node/cluster/bootstrap.ts. Founding members know each other, and a joining member asks an
   * existing one.
   */
  async #begin(life: Life, known: Identity | null): Promise<Beginning> {
    const simulation = this.#simulation;
    const clusterId = "77";
    const diskId = String(this.#rng.int(1, 2 ** 31 - 1));
    if (this.founder) {
      const founding = simulation.founders.map((member) => ({
        id: member.id!,
        meta: { name: member.name, peerUrls: [member.url], clientUrls: [`http://${member.name}:2379`] },
      }));
      return { identity: known ?? { clusterId, memberId: this.id!, diskId }, founding, joinIndex: 0, bootstrapPeers: [] };
    }
    for (;;) {
      const answered = simulation.members.filter((member) => member.up && member !== this && !member.gone);
      const joinResponse = answered.length === 0 ? undefined : this.#rng.pick(answered).running!.transport.greet();
      const members = (joinResponse?.members ?? []) as { id: NodeId; meta: { peerUrls: string[] } }[];
      if (joinResponse !== undefined && members.some(({ id }) => id === this.id)) {
        return {
          identity: known ?? { clusterId, memberId: this.id!, diskId },
          founding: [],
          joinIndex: joinResponse.configIndex,
          bootstrapPeers: members.filter(({ id }) => id !== this.id).map(({ id, meta }) => ({ id, urls: meta.peerUrls })),
        };
      }
      await life.sleep(200);
    }
  }

  #tick(life: Life): void {
    const { engine, swarm } = this.#simulation;
    engine.after(TICK_MS / this.rate, () => {
      if (!life.alive) return;
      this.#tick(life);
      if (this.#rng.hit(swarm.missedTicks)) return;
      if (this.#rng.hit(swarm.wallJumps)) this.wallOffset += this.#rng.int(-10_000, 10_000);
      life.run(() => {
        this.running!.replica.tick();
        this.#checked(() => this.#bounded());
      });
    });
  }

  #recovered({ raft, consensus }: Running): void {
    const status = raft.raftStatus()!;
    this.#promises.kept(this.name, status);
    demand(
      consensus.applied <= status.commit,
      "applied entries are committed",
      () => `${this.name} applied entry ${consensus.applied}, but its commit index is ${status.commit}`,
    );
  }

  #bounded(): void {
    const status = this.running?.raft.raftStatus();
    if (status === null || status === undefined) return;
    const limits = { ...DEFAULT_LIMITS, ...this.#simulation.swarm.limits };
    const { unpersisted, pendingReads, name } = { ...status, name: this.name };
    // An additional Ready can contain what does not wait for entries. Reads are limited both here and on their way to a leader.
    demand(unpersisted <= limits.maxUnpersistedReadys + 1, "bounded", () => `${name} has ${unpersisted} Readys that are not durable`);
    demand(pendingReads <= 2 * limits.maxPendingReads, "bounded", () => `${name} has ${pendingReads} pending reads`);
    // While writes are in progress, the member may not have acted on its newest configuration yet.
    const known = this.running!.transport.peers;
    const missing = unpersisted > 0 ? [] : membersOf(status.config).filter((id) => id !== this.id && !known.includes(id));
    // One that was proposed just now is handled in a later event-loop iteration.
    const { now } = this.#simulation.engine;
    if (status.configIndex !== this.#newest.configIndex) this.#newest = { configIndex: status.configIndex, since: now };
    const isNew = now < this.#newest.since + TICK_MS / 2;
    demand(
      missing.length === 0 || isNew,
      "members are connected",
      () => `${name} does not connect to ${missing.join()}, but its configuration has them`,
    );
  }

  /** Reports an exception of a check as such, so that it does not look like a failure of the member. */
  #checked(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#simulation.engine.fail(error as Error);
    }
  }

  #startFailed(life: Life, error: unknown): void {
    if (!life.alive) return;
    const rotten = [...this.#rotten];
    if (rotten.length > 0 && isQuorateError(error) && error.reason === "damaged") {
      const named = String(error.details["file"]);
      const text = (): string => `${this.name}: ${rotten.join(" and ")} is damaged, but the error names ${named}`;
      this.#checked(() => demand(rotten.includes(named), "errors name the damaged file", text));
      this.#simulation.count("flipped bit: refused to start");
      this.lost = this.gone = true;
      this.die("kill");
    } else if (life.mayFail) this.#failedByDisk(error as Error);
    else this.#simulation.engine.fail(new Violation("members can restart", `${this.name}: ${String((error as Error).stack ?? error)}`));
  }

  #failed(life: Life, error: Error): void {
    if (!life.alive) return;
    this.#simulation.note(`${this.name} failed: ${error.message}`);
    if (isQuorateError(error) && error.reason === "notAdmitted" && (this.lost || life.mayFail)) {
      this.#simulation.count("ended itself: another disk, or an old copy");
      this.gone ||= this.lost;
      life.after(0, () => this.die("kill"));
      return;
    }
    if (!life.mayFail) {
      this.#simulation.engine.fail(new Violation("members keep running", `${this.name} ended itself: ${error.stack ?? error.message}`));
      return;
    }
    life.after(0, () => this.#failedByDisk(error));
  }

  /** A process that ends because of its disk must name the file. */
  #failedByDisk(error: Error): void {
    const file = isQuorateError(error) ? String(error.details["file"] ?? "") : "";
    const text = (): string => `${this.name} ended itself after a disk error without naming a file: ${error.stack}`;
    this.#checked(() => demand(file.startsWith("/data"), "errors name the damaged file", text));
    this.#simulation.count(`ended itself after a disk error${this.isFull ? ": full" : ""}`);
    this.die("kill");
  }

  #removed(life: Life): void {
    if (!life.alive) return;
    this.#simulation.count("removed for good");
    this.gone = true;
    life.after(0, () => this.die("kill"));
  }

  // ---- faults of this member

  /** Makes the next sync fail once. */
  breakSync(): void {
    const { running } = this;
    if (running === null) return;
    running.life.mayFail = true;
    let broken = false;
    this.disk.fault = ({ call }) => {
      if (broken || call !== "sync") return;
      broken = true;
      this.#simulation.count("disk error");
      throw hostError("EIO");
    };
  }

  get isFull(): boolean {
    return this.#capacity !== Infinity;
  }

  /** Leaves only this much free space on the disk, in bytes, until `clear` is called. */
  fill(bytes: number): void {
    this.#capacity = this.disk.usedBytes() + bytes;
    this.disk.capacity = this.#capacity;
    if (this.running !== null) this.running.life.mayFail = true;
  }

  clear(): void {
    this.#capacity = this.disk.capacity = Infinity;
  }

  /** Flips a bit on the disk. Only while the member is down, because it reads files again only when it starts. */
  rot(): void {
    const paths = ["/data", "/data/log", "/data/snapshots"].flatMap((directory) => this.disk.paths(directory));
    const used = (path: string): number => this.disk.content(path).findLastIndex((byte) => byte !== 0) + 1;
    const holding = paths.filter((one) => used(one) > 0 && !one.endsWith(".tmp"));
    if (holding.length === 0) return; // it had only just started
    // Half of the time at the end of the log, where damage is hardest to distinguish from a torn write.
    const newest = holding.findLast((one) => one.startsWith("/data/log/") && used(one) > SEGMENT_HEADER_BYTES);
    const atEnd = newest !== undefined && this.#rng.hit(0.5);
    const path = atEnd ? newest : this.#rng.pick(holding);
    const content = Buffer.from(this.disk.content(path));
    const at = this.#rng.int(atEnd ? Math.max(SEGMENT_HEADER_BYTES, used(path) - 1024) : 0, used(path) - 1);
    content[at]! ^= 1 << this.#rng.int(0, 7);
    this.disk.replaceContent(path, content);
    this.#rotten.add(path);
    this.#simulation.note(`${this.name}: a bit of ${path} flips at byte ${at}`);
    this.#simulation.count("flipped bit");
  }

  /** Replaces the disk by an empty one. */
  empty(): void {
    this.disk = new SimulatedDisk();
    this.lost = true;
    this.#simulation.note(`${this.name} gets an empty disk`);
    this.#simulation.count("empty disk");
  }

  /** The boot number with which its process would start from the old copy of its disk; null if there is no copy. */
  get copiedBoot(): number | null {
    return this.#copy === null ? null : this.#copy.boot + 1;
  }

  /**
   * Replaces the disk by an old copy, as an operator does who restores a backup. The member must regain what it forgot, without help.
   * @param isMachine whether the whole machine was restored. Then the files are the same, and only the other members can notice it
   */
  restoreCopy(isMachine: boolean): void {
    if (this.#copy === null) return;
    this.disk = isMachine ? this.#copy.disk.afterKill() : this.#copy.disk.copy();
    this.#hasForgotten = true;
    const what = `old copy of a ${isMachine ? "machine" : "disk"}`;
    this.#simulation.note(`${this.name} gets an ${what}`);
    this.#simulation.count(what);
  }

  /** Makes the process die soon, in the middle of a disk operation. */
  dieInStep(): void {
    if (this.running === null) return;
    this.disk.dieAtStep = this.disk.steps + this.#rng.int(1, 8);
  }

  die(how: Death): void {
    const { running } = this;
    if (running === null || !running.life.alive) return;
    this.disk.dieAtStep = -1;
    this.#died(running.life, how, "");
  }

  #died(life: Life, how: Death, where: string): void {
    const { running } = this;
    if (running?.life !== life || !life.alive) return;
    life.die();
    const simulation = this.#simulation;
    simulation.note(`${this.name} dies (${how}) ${where}`);
    simulation.count(where === "" ? `crash (${how})` : "crash in a step of the disk");
    this.running = null;
    const old = this.disk;
    const { survive } = simulation.swarm;
    this.disk = how === "kill" ? old.afterKill() : old.afterCrash(() => this.#rng.hit(survive));
    this.#recordedOn = this.disk;
    if (running.ready && (this.#copy === null || this.#rng.hit(0.2))) this.#copy = { disk: this.disk.afterKill(), boot: running.raft.boot };
    simulation.network.detach(running.transport);
    simulation.died(this, running);
  }
}

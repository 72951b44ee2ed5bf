/**
 * The member of one namespace: assembles its parts, and starts and halts them. All state is read again by the next instance, so nothing is
 * lost when the platform stops this one.
 */
import { SqlLeaseDeadlines } from "../adapters/durable-object-storage/sql-lease-deadlines.ts";
import { TokenExpiryLog } from "../core/access/app-token-expiry.ts";
import type { App } from "../core/api/app/create-app.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import { createRunners } from "../core/leader/create-runners.ts";
import { LATE_TIMER_TOLERANCE_MS } from "../core/leader/schedule-runner.ts";
import { type V1Deps, v1Services } from "../core/api/v1/framework/services.ts";
import type { Identity } from "../core/replica/log-storage-port.ts";
import { Replica } from "../core/replica/replica.ts";
import { StoredSolo } from "../core/replica/consensus/stored-solo.ts";
import type { NamespaceLimits } from "../core/store/namespace-limits.ts";
import { LATEST_STATE_VERSION } from "../core/store/state-machine-version.ts";
import { AlarmClock } from "./alarm-clock.ts";
import { AlarmRunners } from "./alarm-runners.ts";
import { Subrequests } from "./subrequests.ts";
import { Backups } from "./backups.ts";
import { after, clock, randomBytes } from "./host.ts";
import { Scheduler } from "../core/flow/scheduler.ts";
import { AlarmWork } from "./alarm-work.ts";
import { createApis, createAuthenticator, createV1Deps } from "./member-apis.ts";
import { ExistenceRecords, checkProgressIn, initialData, markCreated, storeLimits, storedLimits } from "./member-metadata.ts";
import type { MemberOptions } from "./member-options.ts";
import { MemberStorage } from "./member-storage.ts";
import { RequestUpkeep } from "./request-upkeep.ts";

/** Revisions per automatic compaction. Each one writes two rows, however little it frees. */
const COMPACTION_REVISIONS = { min: 100, max: 1_000 };
/** An object can store 10 GB. The rest is reserved for deletions and other space-freeing commands. */
const DISK_BYTES_MAX = 9_500_000_000;
/** How long the empty tables of a namespace that has only been read are kept for the next reader. */
const UNUSED_MS = 10 * 60_000;

export class NamespaceMember {
  readonly replica: Replica;
  readonly app: App;
  readonly sockets: V1Sockets;
  readonly backups: Backups | undefined;
  readonly #platform: DurableObjectStorage;
  readonly #storage: MemberStorage;
  readonly #existence: ExistenceRecords;
  readonly #consensus: StoredSolo;
  readonly #scheduler = new Scheduler({ monotonicMs: () => clock.monotonicMs(), defer: (call) => after(0, call), after });
  readonly #alarm: AlarmClock;
  readonly #runners: AlarmRunners;
  readonly #work: AlarmWork;
  readonly #upkeep: RequestUpkeep;

  /** Opens the storage, and initialises it if it is new. @throws QuorateError unimplemented if a newer release has written the tables */
  static async open(options: MemberOptions): Promise<NamespaceMember> {
    const member = new NamespaceMember(options);
    member.#storage.shortenJournal();
    await member.#alarm.load();
    await member.replica.start();
    member.#work.arm();
    return member;
  }

  private constructor(options: MemberOptions) {
    const { storage: platform, settings, onError, onFailed } = options;
    const scheduler = this.#scheduler;
    const hasChecks = settings.serviceCheckHosts.length > 0;
    const subrequests = new Subrequests({ hasChecks });
    const alarm = (this.#alarm = new AlarmClock(platform, (error) => onError(error, { what: "setting the alarm" })));

    this.#platform = platform;
    const storage = (this.#storage = new MemberStorage(platform, options, options.history?.nextRevision));
    this.#existence = new ExistenceRecords(platform.sql);
    const { identity, tokenKey } = initialData(platform.sql);
    const consensus = (this.#consensus = this.#createConsensus(identity));
    const replica = (this.replica = this.#createReplica(options));
    replica.defaultKeyspace.store.state.setLimits(storedLimits(platform.sql));

    const { backupEveryMs: everyMs, backupsKept: kept } = settings;
    const backedUp = { sql: storage.tables.sql, replica, everyMs, kept, wallMs: () => clock.wallMs() };
    this.backups = options.backupPlace && new Backups({ ...options.backupPlace, ...backedUp });
    const v1: V1Deps = createV1Deps(options, {
      replica,
      scheduler,
      subrequests,
      authenticator: createAuthenticator(options, replica, tokenKey),
      namespaceExists: () => this.exists,
      jobProblems: () => runners.problems(),
    });
    const checkProgress = checkProgressIn(storage.tables.sql);
    const runners = createRunners(v1Services(v1), { toleranceMs: LATE_TIMER_TOLERANCE_MS, hasChecks, checkProgress });
    this.#runners = new AlarmRunners(runners.all, subrequests);
    this.#work = new AlarmWork({ alarm, storage, replica, runners: this.#runners, backups: this.backups, scheduler, onError });
    this.#upkeep = new RequestUpkeep({ alarm, storage, replica, consensus, scheduler, onFailed });

    const { app, sockets } = createApis(options, replica, v1);
    this.sockets = sockets;
    this.app = this.#withUpkeep(app, subrequests, new TokenExpiryLog(v1));
  }

  #createConsensus(identity: Identity): StoredSolo {
    const { state } = this.#storage;
    const sync = (): Promise<void> => {
      this.#work.beforeSync();
      return this.#storage.sync();
    };
    const { appliedIndex } = state.load();
    const rulesSince = state.versionSupportedSince(clock.wallMs());
    return new StoredSolo({
      storage: { transaction: (work) => this.#storage.transaction(work), sync },
      identity,
      appliedIndex,
      meta: { name: "default", peerUrls: [], clientUrls: [], rules: LATEST_STATE_VERSION, rulesSince },
      // Requests that have already arrived share one transaction and one sync.
      defer: (task) => void after(0, task),
    });
  }

  #createReplica(options: MemberOptions): Replica {
    const { storage, settings } = options;
    const { state } = this.#storage;
    const { autoCompactionRevisions: retentionRevisions, historyGivesWay: compactsForSpace } = settings;
    const everyRevisions = Math.max(COMPACTION_REVISIONS.min, Math.min(retentionRevisions, COMPACTION_REVISIONS.max));
    return new Replica({
      consensus: this.#consensus,
      storage: state,
      deadlines: new SqlLeaseDeadlines(state.tables, () => clock.monotonicMs()),
      clock,
      randomBytes,
      pause: () => this.#scheduler.yield("system"),
      tickMs: 100,
      snapshotEntries: Infinity, // there is no log
      quotaBytes: settings.quotaBytes,
      autoCompaction:
        retentionRevisions === 0 ? { mode: "off" } : { mode: "revision", retentionRevisions, everyRevisions, compactsForSpace },
      strictReconfigCheck: true,
      upgradeHoldMs: settings.upgradeHoldMs,
      attributes: () => {
        const url = options.clientUrl();
        // There are no peers, but clients expect an address.
        return url === null ? null : { name: "default", clientUrls: [url], peerUrls: [url] };
      },
      onFailed: options.onFailed,
      onRemoved: () => {},
      onNotice: options.onNotice,
      onCommit: (record) => this.#work.committed(record),
      diskBytes: () => storage.sql.databaseSize,
      // Rows take up to four times the size of their content.
      logReserve: () => (storage.sql.databaseSize < DISK_BYTES_MAX ? "ok" : "low"),
    });
  }

  #withUpkeep(app: App, subrequests: Subrequests, tokenLog: TokenExpiryLog): App {
    const onStream = (): (() => void) => this.#upkeep.beginWaiting();
    const fetch: App["app"]["fetch"] = (request, connection) => {
      subrequests.chain.received();
      return this.#upkeep.serve(async () => {
        const response = await app.app.fetch(request, { isSecure: false, ...connection, onStream });
        tokenLog.check(); // afterwards, because an object that has just woken up has seen no token yet
        return response;
      });
    };
    return { ...app, app: { fetch } };
  }

  /** See `RequestUpkeep.runMaintenance`. */
  runMaintenance(): void {
    this.#upkeep.runMaintenance();
  }

  /** See `AlarmWork.run`. */
  handleAlarm(): Promise<void> {
    return this.#work.run();
  }

  /** Sets the namespace name, which backups need and the platform does not provide. */
  setName(namespace: string): void {
    if (this.backups?.setName(namespace) === true) this.#alarm.notLaterThan(this.backups.dueMs);
  }

  /** Whether the namespace has been written or created. If it has only been read, its tables are temporary. */
  get exists(): boolean {
    return this.#existence.hasAny || this.replica.defaultKeyspace.store.appliedIndex > 0;
  }

  /** Whether a job is not paused, and may have work. */
  get hasActiveJobs(): boolean {
    return this.#runners.mayHaveWork;
  }

  /** When background work is due next; null if there is none. */
  get nextWorkMs(): number | null {
    return this.#alarm.isHandlerRunning ? clock.wallMs() : this.#alarm.at;
  }

  /** Sets the alarm that deletes the tables of a namespace that does not exist. */
  expireIfUnused(): void {
    if (!this.exists) this.#alarm.notLaterThan(clock.wallMs() + UNUSED_MS);
  }

  get isListed(): boolean {
    return this.#existence.isListed;
  }

  listed(): void {
    this.#existence.markListed();
  }

  /** Ends all work on the tables, because they are about to be replaced. A new instance must then take over. */
  halt(): void {
    this.#runners.stop();
    this.#consensus.halt();
    this.#storage.close();
    void this.replica.stop(); // fails pending requests
  }

  /** Halts before the directory forgets the namespace. If the deletion then fails, the next instance lists it again. */
  haltForDeletion(): void {
    this.#existence.unlist();
    this.halt();
  }

  /** Deletes all tables and the alarm. Call it after `halt`. */
  async deleteStorage(): Promise<void> {
    this.#alarm.removed();
    await this.#platform.deleteAlarm();
    await this.#platform.deleteAll();
  }

  /** Creates the namespace if it does not exist, and stores its limits. @param minRevision the revision is raised to it */
  async configure(changed: Partial<NamespaceLimits>, minRevision = 0): Promise<void> {
    const { store } = this.replica.defaultKeyspace;
    const { sql } = this.#platform;
    if (minRevision > store.revision) store.raiseRevision(minRevision, (work) => this.#platform.transactionSync(work));
    const limits = { ...store.limits, ...changed };
    this.#platform.transactionSync(() => {
      if (!this.exists) markCreated(sql);
      storeLimits(sql, limits);
    });
    this.#existence.noteCreated();
    store.state.setLimits(limits);
    await this.#platform.sync();
  }
}

/**
 * Assembles the member of one namespace: tables, consensus, replica and APIs. Contains no logic of the store. All state is read again by
 * the next instance, so nothing is lost when the platform stops this one.
 */
import { createHash } from "node:crypto";
import { nextTick } from "../adapters/cron/next-tick.ts";
import { ClosableDatabase } from "../adapters/durable-object-storage/closable-database.ts";
import { readMetadata, removeMetadata, writeMetadata } from "../adapters/durable-object-storage/metadata.ts";
import { dropRestored } from "../adapters/durable-object-storage/restored-versions.ts";
import { hasTables } from "../adapters/durable-object-storage/schema.ts";
import { SqlLeaseDeadlines } from "../adapters/durable-object-storage/sql-lease-deadlines.ts";
import { SqlStateStorage } from "../adapters/durable-object-storage/sql-state-storage.ts";
import { JwtTokens } from "../adapters/jwt/jwt-tokens.ts";
import { passwords, randomToken } from "../adapters/node-crypto/passwords.ts";
import type { Audit } from "../core/access/audited-member.ts";
import { TokenExpiryLog } from "../core/access/app-token-expiry.ts";
import { Authenticator } from "../core/access/authenticator.ts";
import { withBcrypt } from "../core/access/bcrypt-hashes.ts";
import { type App, createApp, bodyBytesMaxFor } from "../core/api/app/create-app.ts";
import { type StoreApis, storeApis } from "../core/api/app/store-apis.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import type { ProgressStorage } from "../core/leader/health-check-runner.ts";
import { createRunners } from "../core/leader/create-runners.ts";
import { LATE_TIMER_TOLERANCE_MS } from "../core/leader/schedule-runner.ts";
import { RequestRate } from "../core/api/http/request-rate.ts";
import { type V1Deps, v1Services } from "../core/api/v1/framework/services.ts";
import { decodeBase64, encodeBase64 } from "../core/bytes/base64.ts";
import { fromUint8Array, toUint8Array } from "../core/bytes/bytes.ts";
import { errNotStored, isQuorateError } from "../core/errors.ts";
import { ALWAYS } from "../core/replica/consensus-port.ts";
import type { Identity } from "../core/replica/log-storage-port.ts";
import { Replica } from "../core/replica/replica.ts";
import { StoredSolo } from "../core/replica/stored-solo.ts";
import { NO_LIMITS, type NamespaceLimits } from "../core/store/namespace-limits.ts";
import { LATEST_STATE_VERSION } from "../core/store/state-machine-version.ts";
import type { RevisionRecord } from "../core/store/version-store-port.ts";
import { AlarmClock } from "./alarm-clock.ts";
import { AlarmRunners } from "./alarm-runners.ts";
import type { NameHistory } from "./directory-object.ts";
import { identitiesOf } from "./identities.ts";
import { workerOutbound, workerProber } from "./outbound.ts";
import { NEARLY_FULL, explainLimit, isNearlyFull } from "./platform-limits.ts";
import { QuietLeases } from "./quiet-leases.ts";
import { Subrequests } from "./subrequests.ts";
import { type BackupPlace, Backups } from "./backups.ts";
import { after, clock, every, randomBytes, randomId } from "./host.ts";
import type { Settings } from "./settings.ts";
import { Scheduler } from "../core/flow/scheduler.ts";
import { COMMIT } from "./version.ts";

/** The same as in etcd with its default election timeout. */
const MIN_LEASE_TTL_SECONDS = 2;
/** Interval of runners during a backup. */
const BACKUP_TICK_MS = 500;
/** Minimum interval of the maintenance that follows requests. */
const MAINTENANCE_MS = 1_000;
/** How long requests and streams wait at most before the object checks that it is still the current instance. Each check reads two rows. */
const CURRENT_CHECK_MS = 5_000;
/** Revisions per automatic compaction. Each one writes two rows, however little it frees. */
const COMPACTION_REVISIONS = { min: 100, max: 1_000 };
/** Steps of a migration per alarm. Leases and schedules are served between alarms. */
const MIGRATION_STEPS = 10;
/** The progress of health checks is one row of at most 2 MB, in UTF-8. Checks beyond it count their failures only while the object is awake. */
const CHECK_PROGRESS_CHARS_MAX = 600_000;
const TOKEN_KEY_BYTES = 32;
/** An object can store 10 GB. The rest is reserved for deletions and other space-freeing commands. */
const DISK_BYTES_MAX = 9_500_000_000;
/** How long the empty tables of a namespace that has only been read are kept for the next reader. */
const UNUSED_MS = 10 * 60_000;
/** Minimum interval of the log line about a limit of the platform, which refuses every write. */
const LIMIT_LOG_MS = 60_000;

/** Records that an administrator has created the namespace, so that it exists without a write. */
export const markCreated = (sql: ClosableDatabase["sql"]): void => writeMetadata(sql, "created", "yes");

export interface MemberOptions {
  readonly storage: DurableObjectStorage;
  readonly settings: Settings;
  readonly version: string;
  /** Used if the storage is empty. Default: the name is new. */
  readonly history?: NameHistory | undefined;
  /** Default: there are no backups. */
  readonly backupPlace?: BackupPlace | undefined;
  /** URL at which clients reach this namespace. null: not known yet. */
  readonly clientUrl: () => string | null;
  readonly onError: (error: unknown, where: Readonly<Record<string, unknown>>) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
  /** Called for each change that a client requests. undefined: no audit log. */
  readonly audit: Audit | undefined;
  /** Called when the storage has failed. Requests are no longer served. */
  readonly onFailed: (error: Error) => void;
}

/** Data created once, together with the namespace. */
interface InitialData {
  readonly identity: Identity;
  /** Key that signs user tokens, in base64. */
  readonly tokenKey: string;
}

export class NamespaceMember {
  readonly #storage: DurableObjectStorage;
  readonly #tables: ClosableDatabase;
  readonly #state: SqlStateStorage;
  readonly #onError: MemberOptions["onError"];
  readonly #onFailed: MemberOptions["onFailed"];
  readonly #onNotice: MemberOptions["onNotice"];
  readonly replica: Replica;
  readonly app: App;
  readonly sockets: V1Sockets;
  readonly backups: Backups | undefined;
  readonly #consensus: StoredSolo;
  readonly #runners: AlarmRunners;
  readonly #tokenLog: TokenExpiryLog;
  readonly #subrequests: Subrequests;
  readonly #scheduler = new Scheduler({ monotonicMs: () => clock.monotonicMs(), defer: (call) => after(0, call), after });
  readonly #alarm: AlarmClock;
  /** Whether the directory lists the namespace. */
  #isListed: boolean;
  #isCreated: boolean;
  /** Revision of the users and roles that the runners know of; undefined until the member has started. */
  #authRevision: number | undefined;
  #isHalted = false;
  #maintainedAtMs = -Infinity;
  #limitLoggedAtMs = -Infinity;
  #hasWarnedOfSize = false;
  /** Requests without a response and open streams, and a function that cancels the timer that runs while there are any. */
  #waiting = 0;
  #cancelTimer: (() => void) | undefined;
  /** When the platform last confirmed that no other instance has replaced this one. */
  #wasCurrentAtMs = -Infinity;

  /** Opens the storage, and initialises it if it is new. @throws QuorateError unimplemented if a newer release has written the tables */
  static async open(options: MemberOptions): Promise<NamespaceMember> {
    const member = new NamespaceMember(options);
    member.#shortenJournal();
    await member.#alarm.load();
    await member.replica.start();
    member.#armAlarm();
    return member;
  }

  private constructor(options: MemberOptions) {
    const { storage, settings, onError } = options;
    this.#storage = storage;
    this.#onError = onError;
    this.#onFailed = options.onFailed;
    this.#onNotice = options.onNotice;
    const hasChecks = settings.serviceCheckHosts.length > 0;
    this.#subrequests = new Subrequests({ hasChecks });
    this.#alarm = new AlarmClock(storage, (error) => onError(error, { what: "setting the alarm" }));
    const tables = (this.#tables = new ClosableDatabase({
      sql: storage.sql,
      transactionSync: (work) => this.#transaction(work),
      sync: () => storage.sync(),
    }));
    const state = (this.#state = openState(tables, options.history?.nextRevision));
    dropRestored(storage.sql);
    const known = readMetadata(storage.sql, "birth");
    this.#isListed = readMetadata(storage.sql, "listed") !== undefined;
    this.#isCreated = !this.#isListed && readMetadata(storage.sql, "created") !== undefined;
    const initial = known === undefined ? this.#create() : (JSON.parse(known) as InitialData);
    const { autoCompactionRevisions: retentionRevisions, historyGivesWay: compactsForSpace } = settings;
    const everyRevisions = Math.max(COMPACTION_REVISIONS.min, Math.min(retentionRevisions, COMPACTION_REVISIONS.max));
    const { appliedIndex } = state.load();
    const rulesSince = state.versionSupportedSince(clock.wallMs());
    this.#consensus = new StoredSolo({
      storage: { transaction: (work) => this.#transaction(work), sync: () => this.#sync() },
      identity: initial.identity,
      appliedIndex,
      meta: { name: "default", peerUrls: [], clientUrls: [], rules: LATEST_STATE_VERSION, rulesSince },
      // Requests that have already arrived share one transaction and one sync.
      defer: (task) => void after(0, task),
    });
    this.replica = new Replica({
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
      onCommit: (record) => this.#committed(record),
      diskBytes: () => storage.sql.databaseSize,
      // Rows take up to four times the size of their content.
      logReserve: () => (storage.sql.databaseSize < DISK_BYTES_MAX ? "ok" : "low"),
    });
    this.replica.defaultKeyspace.store.state.setLimits(storedLimits(storage.sql));
    const { backupEveryMs: everyMs, backupsKept: kept } = settings;
    const backedUp = { sql: tables.sql, replica: this.replica, everyMs, kept, wallMs: () => clock.wallMs() };
    this.backups = options.backupPlace && new Backups({ ...options.backupPlace, ...backedUp });
    const secret = toUint8Array(decodeBase64(initial.tokenKey)!);
    const authenticator = new Authenticator({
      member: this.replica,
      // Workers have no threads, but bcrypt hashes are rare: they only come from etcd imports.
      passwords: withBcrypt(passwords, async (password, hash) => (await import("bcryptjs")).compare(password, hash)),
      randomToken,
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
      hostNamesUsers: true, // the owner
      audit: options.audit,
      identities: identitiesOf(settings, (message, details) => options.onNotice("warn", message, details)),
      // Tokens in memory would be lost when the object sleeps, so tokens are signed and contain the user name.
      signedTokens: new JwtTokens({
        algorithm: "HS256",
        signingKey: secret,
        verifyingKey: secret,
        ttlMs: settings.authTokenTtlMs,
        wallMs: () => clock.wallMs(),
      }),
    });
    const v1: V1Deps = { ...this.#v1Deps(options, authenticator), jobProblems: () => runners.problems() };
    const runners = createRunners(v1Services(v1), {
      toleranceMs: LATE_TIMER_TOLERANCE_MS,
      hasChecks,
      checkProgress: checkProgressIn(tables.sql),
    });
    this.#runners = new AlarmRunners(runners.all, this.#subrequests);
    this.#tokenLog = new TokenExpiryLog(v1);
    const { routes, sockets } = storeApis({
      v1,
      every,
      sha256: () => createHash("sha256"),
      hasV2: settings.enableV2,
      onInternalError: (error) => onError(error, { what: "a request of the v3 API" }),
    });
    this.sockets = sockets;
    const app = this.#app(options, routes);
    const onStream = (): (() => void) => this.#beginWaiting();
    const fetch: App["app"]["fetch"] = (request, connection) =>
      this.#serve(() => app.app.fetch(request, { isSecure: false, ...connection, onStream }));
    this.app = { ...app, app: { fetch } };
  }

  /** An object that cannot write must still open, to serve reads. */
  #shortenJournal(): void {
    try {
      this.#state.tables.shortenJournal();
    } catch (error) {
      this.#onError(error, { what: "a checkpoint, which is tried again at the next wake-up" });
    }
  }

  /** The platform drops an alarm after six failures, so due work may have none. */
  #armAlarm(): void {
    this.#authRevision = this.replica.store.auth.revision;
    // Must come first: schedule times are not in the tables, so an existing alarm covers them, but one set below would not.
    if (this.#alarm.at === null && this.#runners.mayHaveWork) this.#alarm.notLaterThan(clock.wallMs());
    this.#advanceAlarm();
  }

  #advanceAlarm(): void {
    for (const dueMs of [this.replica.nextTickDueMs, this.backups?.dueMs, this.#migrationDueMs]) this.#alarm.notLaterThan(dueMs);
  }

  get #migrationDueMs(): number | undefined {
    return this.#state.isMigrationDue ? clock.wallMs() : undefined;
  }

  /** Sets the namespace name, which backups need and the platform does not provide. */
  setName(namespace: string): void {
    if (this.backups?.setName(namespace) === true) this.#alarm.notLaterThan(this.backups.dueMs);
  }

  #create(): InitialData {
    const identity = { clusterId: randomId(), memberId: randomId(), diskId: randomId() };
    const initial = { identity, tokenKey: encodeBase64(fromUint8Array(randomBytes(TOKEN_KEY_BYTES))) };
    writeMetadata(this.#storage.sql, "birth", JSON.stringify(initial));
    // Without this entry, a rollback to 0.10 or earlier would allow anonymous access.
    writeMetadata(this.#storage.sql, "closed", "yes");
    return initial;
  }

  #v1Deps({ settings, version, onError, onNotice }: MemberOptions, authenticator: Authenticator): V1Deps {
    return {
      member: this.replica,
      authenticator,
      maxTxnOps: settings.maxTxnOps,
      maxRequestBytes: settings.maxRequestBytes,
      minLeaseTtlSeconds: MIN_LEASE_TTL_SECONDS,
      scheduler: this.#scheduler,
      after,
      randomBytes,
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      onInternalError: (error) => onError(error, { what: "a request of the v1 API" }),
      onWarning: (message, details) => onNotice("warn", message, details),
      onJobRefused: ({ job, subject, error }) => onError(error, { what: `${job} ${subject}` }),
      version,
      commit: COMMIT,
      nextTick,
      namespaceExists: () => this.exists,
      leasePolicy: new QuietLeases(this.replica, settings.quotaBytes),
      outbound: workerOutbound(settings, this.#subrequests),
      prober: workerProber(settings, this.#subrequests),
    };
  }

  #app({ settings, onError }: MemberOptions, routes: StoreApis["routes"]): App {
    return createApp({
      member: this.replica,
      routes,
      sockets: this.sockets,
      access: { corsOrigins: settings.corsOrigins, hosts: ["*"], corsSetting: "the variable CORS" },
      rate: new RequestRate(
        () => this.replica.defaultKeyspace.store.limits.requestsPerSecond,
        () => clock.monotonicMs(),
      ),
      pageUrls: () => [], // there are no other members
      bodyBytesMax: bodyBytesMaxFor(settings.maxRequestBytes),
      onError: (error, request) => onError(error, { ...request }),
    });
  }

  /** Runs a transaction, and names a limit of the platform that refuses it. That is logged too, because only a runner may have met it. */
  #transaction<T>(work: () => T): T {
    try {
      return this.#storage.transactionSync(work);
    } catch (error) {
      const limit = isQuorateError(error) ? undefined : explainLimit(error);
      if (limit === undefined) throw error;
      const explained = errNotStored(new Error(limit, { cause: error }));
      if (clock.monotonicMs() - this.#limitLoggedAtMs >= LIMIT_LOG_MS) {
        this.#limitLoggedAtMs = clock.monotonicMs();
        this.#onError(explained, { what: "a write" });
      }
      throw explained;
    }
  }

  /** Sets the alarm in the same event-loop iteration as the transaction, so that both commit atomically. */
  #sync(): Promise<void> {
    this.#followAuth();
    this.#advanceAlarm();
    return this.#storage.sync();
  }

  #followAuth(): void {
    if (this.#authRevision === undefined || this.#authRevision === this.replica.store.auth.revision) return;
    this.#authRevision = this.replica.store.auth.revision;
    if (this.#runners.authChanged()) this.#alarm.notLaterThan(clock.wallMs());
  }

  #committed(record: RevisionRecord): void {
    if (this.#runners.committed(record)) this.#alarm.notLaterThan(clock.wallMs());
  }

  /** The alarm may be a minute late, so a request first ends the leases that have expired, and does so again while it waits. */
  async #serve(respond: () => Promise<Response>): Promise<Response> {
    this.#subrequests.chain.received();
    this.#wasCurrentAtMs = clock.monotonicMs();
    const endWaiting = this.#beginWaiting();
    try {
      if (this.#expireLeases()) await this.#untilApplied();
      const response = await respond();
      this.#tokenLog.check(); // afterwards, because an object that has just woken up has seen no token yet
      return response;
    } finally {
      endWaiting();
    }
  }

  /** The timer costs nothing, because a request or a stream keeps the object awake anyway. @returns a function to call once at its end */
  #beginWaiting(): () => void {
    if (this.#waiting++ === 0) {
      this.#cancelTimer = every(MAINTENANCE_MS, () => {
        if (this.#confirmCurrent()) this.#expireLeases();
      });
    }
    return () => {
      if (--this.#waiting === 0) this.#cancelTimer?.();
    };
  }

  /**
   * The platform checks that an instance is the only one when an event begins, and when it uses the storage. An idle watch does neither, so
   * on a replaced instance it would send pings and miss all changes.
   * Source: https://developers.cloudflare.com/durable-objects/platform/known-issues/#global-uniqueness
   * @returns false if this instance must do no more work
   */
  #confirmCurrent(): boolean {
    if (this.#isHalted) return false;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#wasCurrentAtMs < CURRENT_CHECK_MS) return true;
    this.#wasCurrentAtMs = nowMs;
    try {
      readMetadata(this.#storage.sql, "birth");
      return true;
    } catch (error) {
      this.#onFailed(error instanceof Error ? error : new Error(String(error)));
      return false;
    }
  }

  /** Proposes to revoke expired leases. @returns whether there are any */
  #expireLeases(): boolean {
    if (this.#isHalted || (this.replica.nextTickDueMs ?? Infinity) > clock.monotonicMs()) return false;
    this.replica.tick();
    return true;
  }

  /** Resolves when the commands that were proposed so far are durable, or the member has stopped. */
  async #untilApplied(): Promise<void> {
    await this.#scheduler.pause();
    const { last } = this.#consensus.status();
    const isPending = ({ leading, applied } = this.#consensus.status()): boolean => leading && applied < last;
    while (isPending()) await this.#scheduler.pause();
  }

  /**
   * Runs compaction and other maintenance after a request, because no alarm is set for it. What is due follows from the stored state, and
   * each instance checks after its first request.
   */
  runMaintenance(): void {
    const now = clock.monotonicMs();
    if (now - this.#maintainedAtMs < MAINTENANCE_MS) return;
    this.#maintainedAtMs = now;
    this.#alarm.renewIfOverdue(clock.wallMs());
    this.replica.tick();
    this.#warnOfSize();
  }

  #warnOfSize(): void {
    if (this.#hasWarnedOfSize || !isNearlyFull(this.#storage.sql.databaseSize)) return;
    this.#hasWarnedOfSize = true;
    this.#onNotice("warn", NEARLY_FULL);
  }

  /** Does all due work and sets the alarm for the next time. Failed work is retried then. */
  async handleAlarm(): Promise<void> {
    this.#alarm.fired();
    try {
      this.replica.tick();
      await Promise.all([this.#backUp(), this.#runners.run(() => this.#tickDuringAlarm())]);
      if (this.#isHalted) return;
      for (let step = 0; step < MIGRATION_STEPS && this.#state.isMigrationDue; step++) {
        this.#state.tables.migrateStep();
        await this.#storage.sync();
      }
      while (this.replica.pendingProposals > 0) await this.#scheduler.pause();
    } finally {
      this.#alarm.rearm(
        clock.wallMs(),
        this.replica.nextTickDueMs,
        this.#runners.dueMs,
        this.backups?.dueMs,
        this.#migrationDueMs,
        this.#isHalted ? 0 : undefined, // only the next instance knows what is due
      );
    }
  }

  /** No other alarm fires while one waits for a backup or a request, so it also expires leases and starts runners. */
  #tickDuringAlarm(): void {
    this.replica.tick();
    this.#runners.startDue();
  }

  async #backUp(): Promise<void> {
    if ((this.backups?.dueMs ?? Infinity) > clock.wallMs()) return;
    const endMeanwhile = every(BACKUP_TICK_MS, () => this.#tickDuringAlarm());
    try {
      await this.backups!.tick();
    } catch (error) {
      this.#onError(error, { what: "a backup, which is tried again later" });
    } finally {
      endMeanwhile();
    }
  }

  /** Whether the namespace has been written or created. If it has only been read, its tables are temporary. */
  get exists(): boolean {
    return this.#isListed || this.#isCreated || this.replica.defaultKeyspace.store.appliedIndex > 0;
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
    return this.#isListed;
  }

  listed(): void {
    this.#isListed = true;
    writeMetadata(this.#storage.sql, "listed", "yes");
  }

  /** Ends all work on the tables, because they are about to be replaced. A new instance must then take over. */
  halt(): void {
    this.#runners.stop();
    this.#consensus.halt();
    this.#isHalted = true;
    this.#state.tables.close();
    this.#tables.close();
    void this.replica.stop(); // fails pending requests
  }

  /** Halts before the directory forgets the namespace. If the deletion then fails, the next instance lists it again. */
  haltForDeletion(): void {
    markCreated(this.#storage.sql);
    removeMetadata(this.#storage.sql, "listed");
    this.halt();
  }

  /** Deletes all tables and the alarm. Call it after `halt`. */
  async deleteStorage(): Promise<void> {
    this.#alarm.removed();
    await this.#storage.deleteAlarm();
    await this.#storage.deleteAll();
  }

  /** Creates the namespace if it does not exist, and stores its limits. @param minRevision the revision is raised to it */
  async configure(changed: Partial<NamespaceLimits>, minRevision = 0): Promise<void> {
    const { store } = this.replica.defaultKeyspace;
    const { sql } = this.#storage;
    if (minRevision > store.revision) store.raiseRevision(minRevision, (work) => this.#storage.transactionSync(work));
    const limits = { ...store.limits, ...changed };
    const { quotaBytes, ...others } = limits;
    this.#storage.transactionSync(() => {
      if (!this.exists) markCreated(sql);
      // Releases before 0.3 read the quota from a row of its own.
      if (quotaBytes === null) removeMetadata(sql, "quota");
      else writeMetadata(sql, "quota", String(quotaBytes));
      writeMetadata(sql, "limits", JSON.stringify(others));
    });
    this.#isCreated = true;
    store.state.setLimits(limits);
    await this.#storage.sync();
  }
}

function storedLimits(sql: ClosableDatabase["sql"]): NamespaceLimits {
  const quota = readMetadata(sql, "quota");
  const others = JSON.parse(readMetadata(sql, "limits") ?? "{}") as Partial<NamespaceLimits>;
  return { ...NO_LIMITS, ...others, quotaBytes: quota === undefined ? null : Number(quota) };
}

/** Stores the progress of health checks in one row, which is written only when it changes. */
function checkProgressIn(sql: ClosableDatabase["sql"]): ProgressStorage {
  const stored = (): string => readMetadata(sql, "checks") ?? "[]";
  return {
    load: () => JSON.parse(stored()) as ReturnType<ProgressStorage["load"]>,
    save: (progress) => {
      let chars = 0;
      const fitting = progress.map((one) => JSON.stringify(one)).filter(({ length }) => (chars += length + 1) <= CHECK_PROGRESS_CHARS_MAX);
      const text = `[${fitting.join()}]`;
      if (text !== stored()) writeMetadata(sql, "checks", text);
    },
  };
}

/**
 * A new namespace starts at the newest state-machine version, because no release before 0.3 can open its tables anyway.
 * @param revision at which it starts, if its name was used before
 */
function openState(db: ClosableDatabase, revision: number | undefined): SqlStateStorage {
  if (hasTables(db.sql)) return new SqlStateStorage(db);
  return db.transactionSync(() => {
    const state = new SqlStateStorage(db);
    const empty = state.load();
    state.versionSupportedSince(ALWAYS);
    if (revision !== undefined) state.versions.raiseRevision(revision);
    state.save({ ...empty, rules: LATEST_STATE_VERSION });
    return state;
  });
}

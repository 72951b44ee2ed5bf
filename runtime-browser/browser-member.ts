/** Assembles a member that runs in a web page: storage, single-member consensus, replica and APIs. Contains no logic of the store. */
import { sha256 } from "@noble/hashes/sha2.js";
import { nextTick } from "../adapters/cron/next-tick.ts";
import { IdbLogStorage, type LockPort, storageEstimate } from "../adapters/idb-storage/idb-log-storage.ts";
import { after, every, randomBytes, randomId } from "../adapters/web-platform/host.ts";
import { Authenticator } from "../core/access/authenticator.ts";
import { hexOf } from "../core/bytes/digest.ts";
import { createApp, bodyBytesMaxFor } from "../core/api/app/create-app.ts";
import { storeApis } from "../core/api/app/store-apis.ts";
import { LATE_TIMER_TOLERANCE_MS } from "../core/leader/schedule-runner.ts";
import { RUNNER_TICK_MS, type Runners, createRunners } from "../core/leader/create-runners.ts";
import { type V1Deps, v1Services } from "../core/api/v1/framework/services.ts";
import { Replica } from "../core/replica/replica.ts";
import { Solo } from "../core/replica/consensus/solo.ts";
import { passwords } from "./passwords.ts";
import { Scheduler } from "../core/flow/scheduler.ts";

const TICK_MS = 100;
const SNAPSHOT_ENTRIES = 10_000;
const MIN_LEASE_TTL_SECONDS = 2;
const MAX_TXN_OPS = 128;
const MAX_REQUEST_BYTES = 1_572_864;

export interface BrowserMemberOptions {
  /** Name of the database. */
  readonly database: string;
  readonly locks: LockPort;
  /** Size limit for keys, values and kept history, in bytes. */
  readonly quotaBytes: number;
  /** Version reported in /v1/openapi.json. */
  readonly version: string;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
  /** Called when the storage has failed. Requests are no longer served. */
  readonly onFailed: (error: Error) => void;
}

export class BrowserMember {
  readonly replica: Replica;
  readonly #answer: (request: Request) => Response | Promise<Response>;
  readonly #runners: Runners;
  #ends: readonly (() => void)[] = [];

  /** @throws QuorateError `locked` if another page has the database open; `damaged` or `storageFailed` if it cannot be read */
  static async open(options: BrowserMemberOptions): Promise<BrowserMember> {
    const storage = new IdbLogStorage({
      database: options.database,
      locks: options.locks,
      estimate: storageEstimate,
      onGone: options.onFailed,
    });
    const member = new BrowserMember(options, storage);
    await member.replica.start();
    // Start the timers only now, because there is no member to tick before the storage is open.
    member.#ends = [
      every(TICK_MS, () => member.replica.tick()),
      every(RUNNER_TICK_MS, () => member.#runners.tick()),
      () => member.#runners.stop(),
    ];
    return member;
  }

  private constructor({ quotaBytes, version, onNotice, onFailed }: BrowserMemberOptions, storage: IdbLogStorage) {
    const wallMs = (): number => Date.now();
    const monotonicMs = (): number => performance.now();
    const scheduler = new Scheduler({ monotonicMs, defer: deferByMessage(), after });
    this.replica = new Replica({
      consensus: new Solo({
        storage,
        newIdentity: () => ({ clusterId: randomId(), memberId: randomId(), diskId: randomId() }),
        meta: { name: "browser", peerUrls: [], clientUrls: [] },
      }),
      clock: { wallMs, monotonicMs },
      randomBytes,
      pause: () => scheduler.yield("system"),
      tickMs: TICK_MS,
      snapshotEntries: SNAPSHOT_ENTRIES,
      quotaBytes,
      autoCompaction: { mode: "off", compactsForSpace: true },
      strictReconfigCheck: true,
      attributes: () => null,
      onFailed,
      onRemoved: () => {},
      onNotice,
      diskBytes: () => storage.sizeBytes(),
      logReserve: () => storage.reserve(),
    });
    const member = this.replica;
    const onError = (error: unknown): void => onNotice("warn", "a request failed", { error: String(error) });
    const randomToken = (): string => hexOf(randomBytes(16));
    const authenticator = new Authenticator({ member, passwords, randomToken, monotonicMs, wallMs });
    const v1: V1Deps = {
      member,
      authenticator,
      maxTxnOps: MAX_TXN_OPS,
      maxRequestBytes: MAX_REQUEST_BYTES,
      minLeaseTtlSeconds: MIN_LEASE_TTL_SECONDS,
      scheduler,
      after,
      randomBytes,
      wallMs,
      monotonicMs,
      onInternalError: onError,
      onWarning: (message, details) => onNotice("warn", message, details),
      version,
      nextTick,
    };
    const { app } = createApp({
      member,
      routes: storeApis({ v1, every, sha256: () => sha256.create() }).routes,
      access: { corsOrigins: [], hosts: ["*"] },
      bodyBytesMax: bodyBytesMaxFor(MAX_REQUEST_BYTES),
      onError,
    });
    this.#answer = (request) => app.fetch(request);
    this.#runners = createRunners(v1Services(v1), { toleranceMs: LATE_TIMER_TOLERANCE_MS, hasChecks: false });
  }

  async fetch(request: Request): Promise<Response> {
    return this.#answer(request);
  }

  async close(): Promise<void> {
    for (const end of this.#ends) end();
    await this.replica.stop();
  }
}

/** Defers calls through a message channel, because browsers throttle the timers of hidden pages to one wake-up per second or less. */
function deferByMessage(): (call: () => void) => void {
  const { port1, port2 } = new MessageChannel();
  const calls: (() => void)[] = [];
  const runNext = (): void => {
    // A port with a listener would outlive the member.
    if (calls.length === 1) port1.onmessage = null;
    calls.shift()!();
  };
  return (call) => {
    if (calls.push(call) === 1) port1.onmessage = runNext;
    port2.postMessage(null);
  };
}

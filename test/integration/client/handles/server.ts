/** A server on virtual time that can crash, restart from its log, and be restored from a backup. */
import { MemoryLogDisk, MemoryLogStorage } from "../../../../adapters/memory/log-storage.ts";
import { createApp } from "../../../../core/api/app/create-app.ts";
import { v1Routes } from "../../../../core/api/v1/routes.ts";
import type { Member } from "../../../../core/replica/member.ts";
import { Replica } from "../../../../core/replica/replica.ts";
import { Solo } from "../../../../core/replica/consensus/solo.ts";
import { VersionTotaller } from "../../../../core/store/mvcc/version-totals.ts";
import { renewedSnapshot } from "../../../../core/store/snapshot/renewed-snapshot.ts";
import { SnapshotCursor } from "../../../../core/store/snapshot/snapshot-cursor.ts";
import { readSnapshotInto } from "../../../../core/store/snapshot/snapshot-reader.ts";
import { writeSnapshot } from "../../../../core/store/snapshot/snapshot-writer.ts";
import { LATEST_STATE_VERSION } from "../../../../core/store/state-machine-version.ts";
import { BUMP_MIN } from "../../../../core/store/snapshot/restored-revision.ts";
import { storeOptions } from "../../../../testing/memory-member.ts";
import type { Handler } from "../../../../testing/test-network.ts";
import type { VirtualTime } from "../../../../testing/virtual-time.ts";
import { NAMESPACE, PASSWORD, enableAuthentication } from "../../../support/access/deployment.ts";
import { localAuthenticator } from "../../../support/members/local-authenticator.ts";
import { platformOf } from "./platform.ts";

const TICK_MS = 100;
const BODY_BYTES_MAX = 1 << 20;
const IDENTITY = { clusterId: "7", memberId: "1", diskId: "5" };

interface Running {
  readonly replica: Replica;
  readonly handler: Handler;
  readonly stopTicks: () => void;
}

export class Server {
  /** Errors inside the running server, which are bugs. */
  readonly errors: unknown[] = [];
  readonly #time: VirtualTime;
  #disk = new MemoryLogDisk();
  #backup: MemoryLogDisk | undefined;
  #running: Running | undefined;

  private constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** Starts an empty server with authentication. */
  static async create(time: VirtualTime): Promise<Server> {
    const server = new Server(time);
    await server.start();
    await server.#running!.replica.propose({ kind: "rules", rules: LATEST_STATE_VERSION });
    await enableAuthentication((change) => server.member.propose({ kind: "auth", change }), `plain:${PASSWORD}`, {});
    return server;
  }

  /** undefined while it is down. */
  get handler(): Handler | undefined {
    return this.#running?.handler;
  }

  get member(): Member {
    return this.#running!.replica.namespace(NAMESPACE);
  }

  async start(): Promise<void> {
    const time = this.#time;
    const platform = platformOf(time, `server at ${time.now}`);
    const isRunning = (): boolean => this.#running?.replica === replica;
    const onError = (error: unknown): void => void (isRunning() && this.errors.push(error));
    const meta = { name: "memory", peerUrls: [], clientUrls: [] };
    const replica: Replica = new Replica({
      consensus: new Solo({ storage: new MemoryLogStorage(this.#disk), newIdentity: () => IDENTITY, meta }),
      clock: platform,
      randomBytes: (count) => platform.randomBytes(count),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: 1_000_000,
      quotaBytes: 2 ** 30,
      autoCompaction: { mode: "off" },
      strictReconfigCheck: true,
      attributes: () => null,
      onFailed: onError,
      onRemoved: () => {},
      onNotice: () => {},
      diskBytes: () => 0,
      logReserve: () => "ok",
    });
    await replica.start();
    const member = replica.namespace(NAMESPACE);
    const routes = v1Routes({
      ...storeOptions(),
      ...platform,
      member,
      authenticator: localAuthenticator(member, () => platform.wallMs()),
      after: (ms, act) => time.after(ms, () => isRunning() && act()),
      onInternalError: onError,
      maxRequestBytes: BODY_BYTES_MAX,
      version: "test",
      nextTick: () => null,
    });
    const { app } = createApp({ member, routes, access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: BODY_BYTES_MAX, onError });
    const stopTicks = time.every(
      TICK_MS,
      () => replica.tick(),
      () => 0,
    );
    this.#running = { replica, stopTicks, handler: (request) => app.fetch(request, { isSecure: false, isDirect: true }) };
  }

  /** As with `kill -9`: requests in progress cannot write any more. */
  crash(): void {
    this.#running?.stopTicks();
    this.#running = undefined;
    this.#disk.crash();
  }

  /** Saves the current state as `snapshot restore` would write it: with a higher revision and without history, unless `bump` is 0. */
  async backUp(bump = BUMP_MIN): Promise<void> {
    const { replica } = this.#running!;
    await replica.takeSnapshot(); // only for its metadata, because a backup has another format
    const { meta } = this.#disk.snapshots.at(-1)!;
    const chunks: Uint8Array[] = [];
    for await (const chunk of replica.snapshot()) chunks.push(chunk.slice());
    const totals = await readSnapshotInto(chunks, (options) => new VersionTotaller(options));
    const renewed = renewedSnapshot(totals, new SnapshotCursor(chunks), { ...totals.header, index: meta.index }, { bump });
    this.#backup = new MemoryLogDisk();
    this.#backup.identity = IDENTITY;
    this.#backup.snapshots = [{ meta, chunks: Array.from(writeSnapshot(renewed), (chunk) => chunk.slice()) }];
  }

  restore(): Promise<void> {
    this.#disk = this.#backup!;
    return this.start();
  }
}

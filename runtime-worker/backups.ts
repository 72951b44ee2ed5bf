/**
 * Scheduled online backups of a namespace to a bucket, in the format of `quorate snapshot save` and named by time and owner, such as
 * `orders/20261224T180000Z-5f0c9a7e31d2b648.snap`. An unchanged namespace is neither backed up nor woken.
 *
 * Several deployments may share a bucket, as the environments of one Worker often do. Each can read the files of the others, but deletes none.
 */
import { createHash } from "node:crypto";
import { readMetadata, removeMetadata, writeMetadata } from "../adapters/durable-object-storage/metadata.ts";
import type { SqlDatabase } from "../adapters/durable-object-storage/sql-database.ts";
import type { Replica } from "../core/replica/replica.ts";
import { QuorateError } from "../core/errors.ts";
import { must } from "../core/invariant.ts";
import { sealed } from "../core/store/snapshot/snapshot-seal.ts";
import { type Bucket, filesIn, remove, upload } from "./bucket.ts";

/** Minimum delay before a failed backup is retried. */
const RETRY_MS = 10 * 60_000;
/** Name of the stored `Last`. */
const LAST = "backup";
/** Captures the owner, which the files of releases before 0.11 lack. */
const NAME = /^[^/]+\/\d{8}T\d{6}Z(?:-([0-9a-f]{16}))?\.snap$/;

const ownerOf = ({ name }: Backup): string | undefined => NAME.exec(name)![1];

/** Where an object stores its backups. */
export interface BackupPlace {
  readonly bucket: Bucket;
  /** The ID of the object, in hexadecimal digits. It differs between deployments, and outlasts the deletion of the namespace. */
  readonly objectId: string;
}

export interface BackupsOptions extends BackupPlace {
  readonly sql: SqlDatabase;
  readonly replica: Pick<Replica, "snapshot" | "status">;
  /** 0: only on request. */
  readonly everyMs: number;
  /** Number of files to keep. 0: all. */
  readonly kept: number;
  readonly wallMs: () => number;
}

export interface Backup {
  readonly name: string;
  readonly bytes: number;
}

/** The state at the last backup, or at the creation of the namespace. */
interface Last {
  readonly atMs: number;
  readonly appliedIndex: number;
  /** Start time of an attempt that has not completed. */
  readonly triedMs?: number;
}

/** Call this when the state has been replaced, since no backup has the new one. */
export const forgetLastBackup = (sql: SqlDatabase): void => removeMetadata(sql, LAST);

export class Backups {
  readonly #options: BackupsOptions;
  /** The platform does not pass the name to an object woken by an alarm. */
  #namespace: string | undefined;
  #last: Last | undefined;
  #running: Promise<Backup> | undefined;

  constructor(options: BackupsOptions) {
    this.#options = options;
    this.#namespace = readMetadata(options.sql, "name");
    const last = readMetadata(options.sql, LAST);
    this.#last = last === undefined ? undefined : (JSON.parse(last) as Last);
  }

  /** Names the namespace. Before that, no backup can be due. @returns whether the name was not known yet */
  setName(namespace: string): boolean {
    if (this.#namespace !== undefined) return false;
    this.#namespace = namespace;
    writeMetadata(this.#options.sql, "name", namespace);
    return true;
  }

  /** When the next backup is due. null: nothing has changed since the last one. Call this with each write, since the first one starts the clock. */
  get dueMs(): number | null {
    const { replica, everyMs, wallMs } = this.#options;
    const { appliedIndex } = replica.status();
    if (everyMs === 0 || this.#namespace === undefined || appliedIndex === (this.#last?.appliedIndex ?? 0)) return null;
    if (this.#last === undefined) this.#remember({ atMs: wallMs(), appliedIndex: 0 });
    const { atMs, triedMs } = this.#last!;
    const dueMs = atMs + everyMs;
    // The backoff grows with the time that the backup is overdue.
    return triedMs === undefined ? dueMs : triedMs + Math.max(RETRY_MS, Math.min(triedMs - dueMs, everyMs));
  }

  get #folder(): string {
    return `${must(this.#namespace, () => "a namespace without a name has no backups")}/`;
  }

  get #owner(): string {
    return this.#options.objectId.slice(0, 16);
  }

  #remember(last: Last): void {
    this.#last = last;
    writeMetadata(this.#options.sql, LAST, JSON.stringify(last));
  }

  /** Creates a backup if one is due. */
  async tick(): Promise<void> {
    const { dueMs } = this;
    const { wallMs } = this.#options;
    if (dueMs === null || dueMs > wallMs()) return;
    // Persisted, because the platform terminates an object that runs too long, and the next instance must not retry at once.
    this.#remember({ ...this.#last!, triedMs: wallMs() });
    await this.create();
  }

  /** Creates a backup now, or joins the one in progress. */
  create(): Promise<Backup> {
    this.#running ??= this.#make().finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #make(): Promise<Backup> {
    const { bucket, replica, wallMs } = this.#options;
    const atMs = wallMs();
    const { appliedIndex } = replica.status();
    const name = `${this.#folder}${new Date(atMs).toISOString().replaceAll(/[-:]|\.\d+/g, "")}-${this.#owner}.snap`;
    const bytes = await upload(bucket, name, sealed(replica.snapshot(), createHash("sha256")));
    this.#remember({ atMs, appliedIndex });
    await this.#removeOld();
    return { name, bytes };
  }

  /** Deletes all backups of this name, except those of other deployments. @returns them */
  async removeAll(): Promise<readonly Backup[]> {
    const all = (await this.list()).filter((one) => (ownerOf(one) ?? this.#owner) === this.#owner);
    await remove(
      this.#options.bucket,
      all.map(({ name }) => name),
    );
    return all;
  }

  async #removeOld(): Promise<void> {
    const { bucket, kept } = this.#options;
    const old = kept === 0 ? [] : (await this.list()).filter((one) => ownerOf(one) === this.#owner).slice(0, -kept);
    await remove(
      bucket,
      old.map(({ name }) => name),
    );
  }

  /**
   * @param name from the `list` of any namespace, or a namespace name for its newest backup
   * @returns undefined if there is no such backup
   * @throws QuorateError `conflict` if the newest may be that of another deployment
   */
  async read(name: string): Promise<{ readonly body: ReadableStream<Uint8Array> } | undefined> {
    const found = NAME.test(name) ? name : (await this.#newestIn(`${name}/`))?.name;
    return found === undefined ? undefined : ((await this.#options.bucket.get(found)) ?? undefined);
  }

  async #newestIn(folder: string): Promise<Backup | undefined> {
    const all = await this.#listIn(folder);
    const newest = new Map(all.map((one) => [ownerOf(one), one]));
    const own = newest.get(this.#owner);
    // A later file without an owner is from this deployment during a rollback, or from another that has not been upgraded.
    const mayBeOutdated = own !== undefined && (newest.get(undefined)?.name ?? "") > own.name;
    if (!mayBeOutdated) {
      newest.delete(undefined);
      if (own !== undefined || newest.size <= 1) return own ?? all.at(-1);
    }
    const choices = [...newest.values()].map(({ name }) => name).join(", ");
    const message = `several deployments or releases have backups in ${folder}: name one in ?backup=. The newest of each are ${choices}`;
    throw new QuorateError("failedPrecondition", "conflict", message);
  }

  /** The backups of a namespace in all deployments, oldest first. Ignores other files in its folder. */
  list(): Promise<readonly Backup[]> {
    return this.#listIn(this.#folder);
  }

  async #listIn(folder: string): Promise<readonly Backup[]> {
    const files = await filesIn(this.#options.bucket, folder);
    return files.filter(({ key }) => NAME.test(key)).map(({ key, size }) => ({ name: key, bytes: size }));
  }
}

/** What a namespace stores besides its state: its identity, whether it exists, its limits, and the progress of health checks. */
import type { ClosableDatabase } from "../adapters/durable-object-storage/closable-database.ts";
import { readMetadata, removeMetadata, writeMetadata } from "../adapters/durable-object-storage/metadata.ts";
import type { ProgressStorage } from "../core/leader/health-check-runner.ts";
import { encodeBase64 } from "../core/bytes/base64.ts";
import { fromUint8Array } from "../core/bytes/bytes.ts";
import type { Identity } from "../core/replica/log-storage-port.ts";
import { NO_LIMITS, type NamespaceLimits } from "../core/store/namespace-limits.ts";
import { randomBytes, randomId } from "./host.ts";

const TOKEN_KEY_BYTES = 32;
/** The progress of health checks is one row of at most 2 MB, in UTF-8. Checks beyond it count their failures only while the object is awake. */
const CHECK_PROGRESS_CHARS_MAX = 600_000;

type Sql = ClosableDatabase["sql"];

/** Data created once, together with the namespace. */
export interface InitialData {
  readonly identity: Identity;
  /** Key that signs user tokens, in base64. */
  readonly tokenKey: string;
}

/** Returns the initial data, and creates it if the namespace is new. */
export function initialData(sql: Sql): InitialData {
  const known = readMetadata(sql, "birth");
  if (known !== undefined) return JSON.parse(known) as InitialData;
  const identity = { clusterId: randomId(), memberId: randomId(), diskId: randomId() };
  const initial = { identity, tokenKey: encodeBase64(fromUint8Array(randomBytes(TOKEN_KEY_BYTES))) };
  writeMetadata(sql, "birth", JSON.stringify(initial));
  return initial;
}

/** Records that an administrator has created the namespace, so that it exists without a write. */
export const markCreated = (sql: Sql): void => writeMetadata(sql, "created", "yes");

/** The records by which a namespace exists without a write. They are cached, because each request asks for them. */
export class ExistenceRecords {
  readonly #sql: Sql;
  #isListed: boolean;
  #isCreated: boolean;

  constructor(sql: Sql) {
    this.#sql = sql;
    this.#isListed = readMetadata(sql, "listed") !== undefined;
    this.#isCreated = !this.#isListed && readMetadata(sql, "created") !== undefined;
  }

  /** Whether the directory lists the namespace. */
  get isListed(): boolean {
    return this.#isListed;
  }

  /** Whether it is listed, or an administrator has created it. */
  get hasAny(): boolean {
    return this.#isListed || this.#isCreated;
  }

  markListed(): void {
    this.#isListed = true;
    writeMetadata(this.#sql, "listed", "yes");
  }

  /** Call it once a transaction with `markCreated` has succeeded. */
  noteCreated(): void {
    this.#isCreated = true;
  }

  /** Makes the next instance list the namespace again. */
  unlist(): void {
    markCreated(this.#sql);
    removeMetadata(this.#sql, "listed");
  }
}

export function storedLimits(sql: Sql): NamespaceLimits {
  const quota = readMetadata(sql, "quota");
  const others = JSON.parse(readMetadata(sql, "limits") ?? "{}") as Partial<NamespaceLimits>;
  return { ...NO_LIMITS, ...others, quotaBytes: quota === undefined ? null : Number(quota) };
}

/** Call it in a transaction. */
export function storeLimits(sql: Sql, limits: NamespaceLimits): void {
  const { quotaBytes, ...others } = limits;
  if (quotaBytes === null) removeMetadata(sql, "quota");
  else writeMetadata(sql, "quota", String(quotaBytes));
  writeMetadata(sql, "limits", JSON.stringify(others));
}

/** Stores the progress of health checks in one row, which is written only when it changes. */
export function checkProgressIn(sql: Sql): ProgressStorage {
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

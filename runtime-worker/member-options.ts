/** What a Durable Object gives to the member of its namespace. */
import type { Audit } from "../core/access/audited-member.ts";
import type { NameHistory } from "./directory-object.ts";
import type { BackupPlace } from "./backups.ts";
import type { Settings } from "./settings.ts";

export interface MemberLog {
  readonly onError: (error: unknown, where: Readonly<Record<string, unknown>>) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

export interface MemberOptions extends MemberLog {
  readonly storage: DurableObjectStorage;
  readonly settings: Settings;
  readonly version: string;
  /** Used if the storage is empty. Default: the name is new. */
  readonly history?: NameHistory | undefined;
  /** Default: there are no backups. */
  readonly backupPlace?: BackupPlace | undefined;
  /** URL at which clients reach this namespace. null: not known yet. */
  readonly clientUrl: () => string | null;
  /** Called for each change that a client requests. undefined: no audit log. */
  readonly audit: Audit | undefined;
  /** Called when the storage has failed. Requests are no longer served. */
  readonly onFailed: (error: Error) => void;
}

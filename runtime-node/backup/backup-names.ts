/**
 * The names of scheduled backups, which say everything that retention and restore need to know without the key of an encrypted file:
 *
 *     20261224T180000Z-cdf818194e3a8c32-5f0c9a7e-r1042.snap.age
 *     time             cluster ID       series   revision
 *
 * A restored cluster adds the revision of its source, as in `-r179930000001042-from977.snap`.
 *
 * A series is the backups of one life of a cluster. The cluster ID cannot identify that, because it is derived from flags: a cluster that has
 * lost its disks and starts empty has the same one. So the series is random, and kept on those disks (backup-record.ts).
 */
import { QuorateError } from "../../core/errors.ts";
import { BUMP_MIN } from "../../core/store/snapshot/restored-revision.ts";
import type { StoredFile } from "./backup-storage.ts";

export interface BackupName {
  /** When the state was captured, in milliseconds since 1970. The name has whole seconds. */
  readonly timeMs: number;
  /** In hexadecimal digits, as is the series. */
  readonly cluster: string;
  readonly series: string;
  /** Of the default store. */
  readonly revision: number;
  /** The `revision` of the state from which the cluster was created, unless it was restored before 0.11. */
  readonly restoredFrom?: number | undefined;
  readonly isEncrypted: boolean;
}

export interface StoredBackup extends BackupName, StoredFile {}

const NAME = /^(\d{8}T\d{6}Z)-([0-9a-f]{1,16})-([0-9a-f]{8})-r(\d{1,16})(?:-from(\d{1,16}))?\.snap(\.age)?$/;

export function formatName({ timeMs, cluster, series, revision, restoredFrom, isEncrypted }: BackupName): string {
  const time = new Date(timeMs).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  const from = restoredFrom === undefined ? "" : `-from${restoredFrom}`;
  return `${time}-${cluster}-${series}-r${revision}${from}.snap${isEncrypted ? ".age" : ""}`;
}

/** @returns undefined for any other file */
export function parseName(name: string): BackupName | undefined {
  const [, time = "", cluster = "", series = "", revision, from, age] = NAME.exec(name) ?? [];
  const timeMs = Date.parse(time.replace(/(....)(..)(..)T(..)(..)/, "$1-$2-$3T$4:$5:"));
  if (Number.isNaN(timeMs)) return undefined;
  return {
    timeMs,
    cluster,
    series,
    revision: Number(revision),
    ...(from && { restoredFrom: Number(from) }),
    isEncrypted: age !== undefined,
  };
}

/** The backups among some files, oldest first. */
export function backupsAmong(files: readonly StoredFile[]): StoredBackup[] {
  const backups = files.flatMap((file) => {
    const parsed = parseName(file.name);
    return parsed === undefined ? [] : [{ ...file, ...parsed }];
  });
  return backups.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

type Series = Pick<BackupName, "cluster" | "series">;

export const isSameSeries = (a: Series, b: Series): boolean => a.cluster === b.cluster && a.series === b.series;

/** The backups of a series, newest first. The revision decides, because the clocks of members can be wrong. */
export function seriesOf(backups: readonly StoredBackup[], series: Series): StoredBackup[] {
  return backups.filter((one) => isSameSeries(one, series)).toSorted((a, b) => b.revision - a.revision || b.timeMs - a.timeMs);
}

/** Whether a backup is of a restored cluster, and only its revision shows that this cluster was not restored from `other` or a later state. */
export const hasDiverged = (backup: BackupName, other: BackupName): boolean =>
  backup.cluster !== other.cluster &&
  backup.restoredFrom === undefined &&
  backup.revision > BUMP_MIN &&
  backup.revision < other.revision + BUMP_MIN;

/** Whether a series began after an earlier one had ended, and from its last state. Both are sorted newest first. */
function continues(later: readonly StoredBackup[], earlier: readonly StoredBackup[]): boolean {
  const [first, last] = [later.at(-1)!, earlier[0]!];
  // Writes to namespaces do not change the revision in a name, so it may fit several states.
  const isAmbiguous = earlier.some(({ revision, bytes }) => revision === last.revision && bytes !== last.bytes);
  const isLater = earlier.every(({ timeMs }) => timeMs <= first.timeMs);
  const { restoredFrom = first.revision - BUMP_MIN } = first;
  return first.cluster !== last.cluster && restoredFrom >= last.revision && isLater && !isAmbiguous;
}

/**
 * Chooses the series to restore: the latest one, if each series continues the one before it.
 * @param backups at least one, oldest first
 * @param locate returns the path or URL of a file
 * @returns its backups, newest first
 * @throws QuorateError `conflict` if the latest series may lack writes of another
 */
export function latestSeries(backups: readonly StoredBackup[], locate: (name: string) => string): StoredBackup[] {
  const oneOfEach = new Map(backups.map((one) => [`${one.cluster}-${one.series}`, one]));
  const all = [...oneOfEach.values()].map((one) => seriesOf(backups, one));
  if (all.every((series, at) => at === 0 || continues(series, all[at - 1]!))) return all.at(-1)!;
  const choices = all.map(([newest]) => `\n  ${locate(newest!.name)}`);
  const message =
    "these backups are from different clusters, or from one that was started again without its data or from an earlier backup. " +
    `Name the one that you want; the number after "r" is its revision. The newest of each are:${choices.join("")}`;
  throw new QuorateError("failedPrecondition", "conflict", message);
}

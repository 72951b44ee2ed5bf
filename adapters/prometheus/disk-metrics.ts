/** The space on a member's disk, and whether the member can apply writes. The labels let an alert say where to free space. */
import type { Replica } from "../../core/replica/replica.ts";
import type { Page } from "./page.ts";

/** The file system that holds the data directory. */
export interface DataDisk {
  readonly memberName: string;
  readonly directory: string;
  /** Resolves to null if the system does not tell. */
  readonly space: () => Promise<{ readonly freeBytes: number; readonly totalBytes: number } | null>;
}

export function addDiskSpace(page: Page, replica: Replica, { memberName, directory, space }: DataDisk): void {
  const labels = { name: memberName, directory };
  const gauge = (name: string, help: string, read: () => Promise<number | undefined>): void =>
    page.labelled("gauge", name, help, Object.keys(labels), async () => {
      const value = await read();
      return value === undefined ? [] : [[labels, value]];
    });
  gauge("quorate_disk_free_bytes", "Free space on the disk of the data directory.", async () => (await space())?.freeBytes);
  gauge("quorate_disk_size_bytes", "Size of the disk of the data directory.", async () => (await space())?.totalBytes);
  gauge("quorate_member_stalled", "1 if this member cannot apply writes because of its disk or memory, otherwise 0.", async () =>
    replica.status().isStalled === true ? 1 : 0,
  );
}

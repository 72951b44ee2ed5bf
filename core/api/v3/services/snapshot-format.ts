/**
 * Selects the snapshot format. etcd clients get an etcd database. `quorate snapshot save` requests Quorate's own format, which includes the
 * state that etcd lacks, with a header or gRPC metadata of the same name.
 */
import { errBadField } from "../../../errors.ts";
import type { Credentials } from "../../../access/credentials.ts";

export type SnapshotFormat = "etcd" | "quorate";

/** Name of the header. */
export const SNAPSHOT_FORMAT = "quorate-snapshot-format";

/** @throws QuorateError badField for an unknown format */
export function snapshotFormatOf(request: Pick<Credentials, "header">): SnapshotFormat {
  const format = request.header(SNAPSHOT_FORMAT) ?? "etcd";
  if (format === "etcd" || format === "quorate") return format;
  throw errBadField(SNAPSHOT_FORMAT, `quorate: unknown snapshot format ${JSON.stringify(format)}: use etcd or quorate`);
}

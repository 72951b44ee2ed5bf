/**
 * Selects the snapshot format. etcd clients get an etcd database. `quorate snapshot save` requests Quorate's own format, which includes the
 * state that etcd lacks, with a header or gRPC metadata of the same name.
 */
import { errBadField } from "../../../errors.ts";
import type { Credentials } from "../../http/exchange.ts";

export type SnapshotFormat = "etcd" | "quorate";

/** Name of the header. */
export const SNAPSHOT_FORMAT = "quorate-snapshot-format";

/** @throws QuorateError badField for an unknown format */
export function snapshotFormatOf(request: Pick<Credentials, "header">): SnapshotFormat {
  const format = request.header(SNAPSHOT_FORMAT);
  if (format === "etcd" || format === "quorate") return format;
  if (format !== undefined)
    throw errBadField(SNAPSHOT_FORMAT, `quorate: unknown snapshot format ${JSON.stringify(format)}: use etcd or quorate`);
  return isEarlierCommand(request) ? "quorate" : "etcd";
}

/**
 * Detects `quorate snapshot save` of a release before 0.2, which does not send the header and only reads Quorate's format. Unlike other
 * clients, it closes the connection and does not identify itself.
 */
function isEarlierCommand(request: Pick<Credentials, "header">): boolean {
  const silent = ["user-agent", "accept", "accept-encoding"].every((name) => request.header(name) === undefined);
  return silent && request.header("connection")?.toLowerCase() === "close";
}

/** Administration of one namespace: status, quota and snapshots. worker.ts has already checked the permission. */
import { createHash } from "node:crypto";
import { readChunks } from "../core/api/http/exchange-fetch.ts";
import { utf8Decode } from "../core/bytes/utf8.ts";
import { fromUint8Array } from "../core/bytes/bytes.ts";
import { isQuorateError } from "../core/errors.ts";
import { sealed } from "../core/store/snapshot/snapshot-seal.ts";
import { replaceState } from "./replace-state.ts";
import { QUOTA_BYTES_MAX } from "./settings.ts";
import { refusal } from "./refusal.ts";
import type { Administered } from "./administered.ts";

/** Maximum size of the JSON body of a `PUT`. */
const BODY_BYTES_MAX = 1024;
/** The same as for `quorate snapshot restore`: probably more than the number of writes since the backup. */
const BUMP_DEFAULT = 1_000_000;

const NO_BACKUPS = "there are no backups, because no bucket is bound to this Worker as BACKUPS";

/** `GET …/backups` lists the backups of a namespace, and `POST` creates one. */
export async function administerBackups(request: Request, { member, audit }: Administered): Promise<Response> {
  const { backups } = member;
  if (backups === undefined) return refusal(404, "nothing_there", NO_BACKUPS);
  if (request.method === "GET") return Response.json({ backups: await backups.list() });
  if (request.method !== "POST") return refusal(405, "method_not_allowed", "use GET or POST for backups");
  audit({ operation: "snapshot" });
  return Response.json(await backups.create(), { status: 201 });
}

/**
 * `GET …/snapshot` returns the whole state as a file. `PUT …/snapshot?bump=N` replaces the state and raises the revision. The new state is in
 * the body, or in the backup that `?backup=NAME` names: see `Backups.read`.
 */
export async function administerSnapshot(request: Request, administered: Administered): Promise<Response> {
  const { member, audit } = administered;
  if (request.method === "GET") {
    audit({ operation: "snapshot" });
    const file = sealed(member.replica.snapshot(), createHash("sha256"));
    return new Response(streamOf(file, request.signal), {
      headers: { "content-type": "application/octet-stream", "cache-control": "no-store" },
    });
  }
  if (request.method !== "PUT") return refusal(405, "method_not_allowed", "use GET or PUT for a snapshot");
  const { searchParams } = new URL(request.url);
  const bump = searchParams.get("bump") ?? String(BUMP_DEFAULT);
  if (!/^\d{1,15}$/.test(bump)) return refusal(400, "bad_field", "bump: must be a whole number to add to the revision");
  const backup = searchParams.get("backup");
  if (backup !== null && member.backups === undefined) return refusal(404, "nothing_there", NO_BACKUPS);
  const source = backup === null ? request : await member.backups!.read(backup);
  if (source === undefined) return refusal(404, "nothing_there", `there is no backup ${JSON.stringify(backup)}`);
  try {
    const replaced = await replaceState(chunksOf(source), Number(bump), administered);
    audit({ operation: "restore", revision: replaced.revision });
    return Response.json(replaced);
  } catch (error) {
    audit({ operation: "restore", error: isQuorateError(error) ? error.reason : "internal" });
    if (!isQuorateError(error) || error.reason === "notStored") throw error;
    return refusal(400, "malformed", error.message);
  }
}

async function* chunksOf({ body }: { readonly body: ReadableStream<Uint8Array> | null }): AsyncGenerator<Uint8Array, void, void> {
  if (body !== null) yield* readChunks(body);
}

/**
 * No version can be freed until the chunks have ended.
 * @param hungUp fires when the client disconnects, because workerd does not cancel the stream then
 */
function streamOf(chunks: AsyncGenerator<Uint8Array>, hungUp: AbortSignal): ReadableStream<Uint8Array> {
  const end = (): void => void chunks.return(undefined);
  hungUp.addEventListener("abort", end, { once: true });
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    cancel: end,
  });
}

/** `GET` returns the status of the namespace. `PUT {"quotaBytes": N}` sets its quota. */
export async function administer(request: Request, { member, storage, audit }: Administered): Promise<Response> {
  if (request.method === "PUT") {
    const quota = quotaIn(fromUint8Array(new Uint8Array(await request.arrayBuffer()).slice(0, BODY_BYTES_MAX)));
    if (typeof quota === "string") return refusal(400, "bad_field", quota);
    await member.setQuota(quota);
    audit({ operation: "quota", subject: String(quota) });
  } else if (request.method !== "GET") return refusal(405, "method_not_allowed", "use GET or PUT for a namespace");
  const { replica } = member;
  const { store } = replica;
  const { appliedIndex, problems } = replica.status();
  return Response.json({
    revision: store.revision,
    compactedRevision: store.compactedRevision,
    keys: store.keyCount(),
    leases: store.leaseCount(),
    bytes: store.sizeBytes(),
    bytesInUse: store.sizeInUseBytes(),
    diskBytes: storage.sql.databaseSize,
    quotaBytes: replica.quotaBytes,
    appliedIndex,
    problems,
  });
}

/** @returns the quota, or an error message */
function quotaIn(body: Parameters<typeof utf8Decode>[0]): number | string {
  let parsed: unknown;
  try {
    parsed = JSON.parse(utf8Decode(body));
  } catch (error) {
    return `the body is not valid JSON: ${(error as Error).message}`;
  }
  const { quotaBytes, ...others } = (parsed ?? {}) as Record<string, unknown>;
  const [unknownField] = Object.keys(others);
  if (unknownField !== undefined) return `unknown field ${unknownField}: only quotaBytes can be set`;
  if (Number.isSafeInteger(quotaBytes) && Number(quotaBytes) >= 1 && Number(quotaBytes) <= QUOTA_BYTES_MAX) return Number(quotaBytes);
  return `quotaBytes: must be a whole number from 1 to ${QUOTA_BYTES_MAX}`;
}

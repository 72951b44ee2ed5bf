/** Administration of one namespace: status, limits, snapshots and deletion. worker.ts has already checked the permission. */
import { createHash } from "node:crypto";
import { readChunks } from "../core/api/http/exchange-fetch.ts";
import { type DeletedNamespace, auditedChange, namespaceStatus } from "../core/api/admin/namespace-admin.ts";
import { describeJobs } from "../core/leader/restored-jobs.ts";
import type { NamespaceChange } from "../core/store/namespace-change.ts";
import { checkChange } from "../core/store/namespace-registry.ts";
import { errUnsupported, isQuorateError } from "../core/errors.ts";
import { raiseByClock } from "../core/store/snapshot/restored-revision.ts";
import { sealed } from "../core/store/snapshot/snapshot-seal.ts";
import { clock } from "./host.ts";
import { isBeingReplaced, replaceState } from "./replace-state.ts";
import { refusal } from "./refusal.ts";
import type { Administered } from "./administered.ts";

const NO_BACKUPS = "there are no backups, because no bucket is bound to this Worker as BACKUPS";

/** `GET …/backups` lists the backups of a namespace, `POST` creates one, and `DELETE` deletes all. They outlast their namespace. */
export async function administerBackups(request: Request, { member, audit }: Administered): Promise<Response> {
  const { backups } = member;
  if (backups === undefined) return refusal(404, "nothing_there", NO_BACKUPS);
  if (request.method === "GET") return Response.json({ backups: await backups.list() });
  if (request.method === "DELETE") {
    audit({ operation: "backupsDelete" });
    return Response.json({ backups: await backups.removeAll() });
  }
  if (request.method !== "POST") return refusal(405, "method_not_allowed", "use GET, POST or DELETE for backups");
  audit({ operation: "snapshot" });
  return Response.json(await backups.create(), { status: 201 });
}

/**
 * `GET …/snapshot` returns the whole state as a file. `PUT …/snapshot?bump=N` replaces the state and raises the revision. The new state is in
 * the body, or in the backup that `?backup=NAME` names: see `Backups.read`. `?drill=` says whether to pause its jobs.
 * @param findNamespace returns the name that belongs to the cluster ID in a file, if it is known
 */
export async function administerSnapshot(
  request: Request,
  name: string,
  administered: Administered,
  findNamespace: (clusterId: string) => Promise<string | undefined>,
): Promise<Response> {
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
  const bump = searchParams.get("bump");
  if (bump !== null && !/^\d{1,15}$/.test(bump)) return refusal(400, "bad_field", "bump: must be a whole number to add to the revision");
  const raise = bump === null ? raiseByClock(clock.wallMs()) : { bump: Number(bump) };
  const drill = searchParams.get("drill");
  if (drill !== null && drill !== "true" && drill !== "false") return refusal(400, "bad_field", "drill: must be true or false");
  const backup = searchParams.get("backup");
  const isCopy = async (clusterId: string): Promise<boolean> => {
    if (drill !== null) return drill === "true";
    // Only a file of this very namespace replaces its original. Any other may still run its jobs.
    return clusterId !== member.replica.clusterId && (await findNamespace(clusterId)) !== name;
  };
  if (backup !== null && member.backups === undefined) return refusal(404, "nothing_there", NO_BACKUPS);
  const source = backup === null ? request : await member.backups!.read(backup);
  if (source === undefined) return refusal(404, "nothing_there", `there is no backup ${JSON.stringify(backup)}`);
  try {
    const { jobs, ...replaced } = await replaceState(chunksOf(source), raise, administered, isCopy);
    audit({ operation: "restore", revision: replaced.revision });
    return Response.json({ ...replaced, paused: jobs.isPaused, destinations: jobs.destinations, notice: describeJobs(name, jobs) });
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

/** What the status and the deletion of a namespace need besides. */
export interface AdministeredNamespace extends Administered {
  readonly name: string;
  /** Deletes the namespace. This instance then serves no more requests. */
  readonly remove: () => Promise<void>;
}

/** Returns the status of the namespace, after a change if there is one, or deletes it. @throws QuorateError */
export async function administer(change: NamespaceChange | null, administered: AdministeredNamespace): Promise<Response> {
  const { member, storage, name, audit } = administered;
  const { store, quotaBytes } = member.replica.defaultKeyspace;
  if (change === null) {
    const { appliedIndex, problems } = member.replica.status();
    return Response.json(
      namespaceStatus(store, {
        name,
        ownLogins: store.auth.enabled,
        quotaBytes,
        appliedIndex,
        problems,
        diskBytes: storage.sql.databaseSize,
      }),
    );
  }
  const [{ revision }, existed] = [store, member.exists];
  const operation = auditedChange(change, existed);
  try {
    checkChange(change, existed ? revision : undefined);
    if (change.op !== "delete") await member.configure(change.limits, change.minRevision);
    else if (isBeingReplaced(storage)) throw errUnsupported("a snapshot is being restored into this namespace: delete it afterwards");
    else await administered.remove();
  } catch (error) {
    audit({ ...operation, error: isQuorateError(error) ? error.reason : "internal" });
    throw error;
  }
  audit({ ...operation, revision: change.op === "delete" ? revision : store.revision });
  if (change.op === "delete") return Response.json({ name, revision } satisfies DeletedNamespace);
  return administer(null, administered);
}

/** `quorate export`: prints keys and values of one revision as JSON lines, which `quorate import` reads. */
import { once } from "node:events";
import { type Command, Option } from "commander";
import { encodeBase64 } from "../../../../core/bytes/base64.ts";
import { ZERO, successor } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { keysUnder, readOf } from "../../../../core/recipes/requests.ts";
import { type KeyValue, NO_LEASE } from "../../../../core/store/command.ts";
import { forEachConcurrently } from "../../concurrently.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { Progress } from "../../output/progress.ts";
import { requireOneStore } from "../../whole-cluster.ts";

const PAGE = 1_000;

export function command(): Command {
  const command = newCommand("export", "print all keys and values of one revision as JSON lines, for quorate import", [
    "export > keys.jsonl",
    "export --prefix config/ | quorate import --endpoints other:2379",
    "export --endpoints etcd:2379 | quorate import      # from etcd",
  ]);
  command.addOption(new Option("--prefix <TEXT>", "only keys that start with this text").default("", "all keys"));
  command.withNotes(
    'Each line is {"key":"…","value":"…"} with both in base64. Keys with a lease also have "lease", its ID, and "ttl", its full time to live in seconds. ' +
      'Values with a content type also have "contentType". ' +
      "If the cluster has namespaces, select one store with the path of --endpoints: /ns/NAME or /ns/default.",
  );
  return onCluster<{ prefix: string }>(command, async ({ cluster }, _, { prefix }) => {
    if (prefix === "") await requireOneStore(cluster, "export", "For all of them in one file, use quorate snapshot save");
    const progress = new Progress("keys");
    // Only the v1 API returns content types.
    const { store } = (await cluster.servesV1()) ? cluster.client() : cluster.etcdClient();
    const { key: first, end } = keysUnder(utf8Encode(prefix));
    const terms = new Map<string, number | undefined>();
    let [key, revision, more] = [first || ZERO, 0, true];
    while (more) {
      const reply = await store.range(readOf({ key, end }, { limit: PAGE, revision }));
      revision ||= reply.revision;
      progress.total ??= reply.count;
      const { kvs } = reply;
      const leases = new Set(kvs.flatMap(({ lease }) => (lease === NO_LEASE || terms.has(lease) ? [] : lease)));
      await forEachConcurrently([...leases], async (lease) => void terms.set(lease, await grantedTtl(cluster, lease)));
      const lines = kvs.map((kv) => `${JSON.stringify(lineOf(kv, terms))}\n`).join("");
      if (lines !== "" && !(await writeLines(lines))) return;
      progress.add(kvs.length);
      more = reply.more;
      const last = kvs.at(-1);
      if (last !== undefined) key = successor(last.key);
    }
    console.error(`${progress.end()} keys at revision ${revision}`);
  });
}

/** Prints lines, and waits while the reader is slow. @returns false if the reader has closed the pipe, like `| head` */
async function writeLines(lines: string): Promise<boolean> {
  try {
    if (!process.stdout.write(lines) && process.stdout.writable) await once(process.stdout, "drain");
    return process.stdout.writable;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
    return false;
  }
}

const lineOf = ({ key, value, lease, contentType }: KeyValue, terms: ReadonlyMap<string, number | undefined>): object => ({
  key: encodeBase64(key),
  value: encodeBase64(value),
  ...(lease !== NO_LEASE && { lease, ttl: terms.get(lease) }),
  contentType,
});

/** @returns the TTL in seconds; undefined if the lease no longer exists */
async function grantedTtl(cluster: Cluster, ID: string): Promise<number | undefined> {
  const { grantedTTL } = await cluster.call<{ grantedTTL?: string }>("lease/timetolive", { ID }, { repeatable: true });
  return Number(grantedTTL ?? 0) || undefined;
}

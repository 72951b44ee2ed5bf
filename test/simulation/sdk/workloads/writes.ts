/**
 * Writes of every kind, without idempotency keys of the caller. Each carries a unique tag, so the history shows how often it took effect:
 * once if it was reported as done, never if as failed, and at most once if its outcome was unknown.
 */
import type { FullClient, Outcome } from "../../../../client/all.ts";
import { FAILOVER_MS } from "../checks.ts";
import { ClientProcess } from "../client-process.ts";
import { type Lab, describe } from "../lab.ts";

/** A call that takes longer has waited for a timeout. */
const SLOW_MS = 3_000;

interface Operation {
  /** Of the keys that it writes. */
  readonly prefix: string;
  /** @returns false if the store says that nothing was changed */
  readonly call: (q: FullClient, tag: string) => Promise<unknown>;
  /** Whether it deletes the key `prefix + tag`, which is created first. */
  readonly deletes?: true;
}

const OPERATIONS: Readonly<Record<string, Operation>> = {
  put: { prefix: "put", call: (q, tag) => q.kv.put("put", tag) },
  putWithTtl: { prefix: "ttl", call: (q, tag) => q.kv.put("ttl", tag, { ttl: "1h" }) },
  create: { prefix: "create/", call: (q, tag) => q.kv.put(`create/${tag}`, tag, { ifRevision: 0 }) },
  update: { prefix: "update", call: (q, tag) => q.kv.update("update", () => tag) },
  delete: { prefix: "delete/", call: (q, tag) => q.kv.delete(`delete/${tag}`), deletes: true },
  txn: { prefix: "txn/", call: async (q, tag) => (await q.txn().ifAbsent(`txn/${tag}`).put(`txn/${tag}`, tag).commit()).succeeded },
  add: { prefix: "/quorate/counters/", call: (q, tag) => q.counter(tag).add(1) },
  publish: { prefix: "/quorate/topics/t/e/", call: (q, tag) => q.topic("t").publish(tag) },
  enqueue: { prefix: "/quorate/queues/q/i/", call: (q, tag) => q.queue("q").put(tag) },
  configure: { prefix: "/quorate/config/app/", call: (q, tag) => q.config("app").set("key", tag) },
  direct: { prefix: "/quorate/tasks/", call: (q, tag) => q.task(tag).direct(tag, 0) },
};

export async function writes(lab: Lab): Promise<void> {
  const calls: { readonly operation: Operation; readonly tag: string; readonly outcome: Outcome<unknown>; readonly at: number }[] = [];
  for (const n of [1, 2, 3]) {
    const { q, rng, name } = new ClientProcess(lab, `writer${n}`);
    lab.repeat([100, 1_500], async (iteration) => {
      const [kind, operation] = rng.pick(Object.entries(OPERATIONS));
      const tag = `${name}-${iteration}-${kind}`;
      if (operation.deletes && (await lab.attempt(q.kv.put(operation.prefix + tag, "", { idempotencyKey: tag }))).kind !== "done") return;
      calls.push({ operation, tag, at: lab.now, outcome: await lab.attempt(operation.call(q, tag), "conflict") });
    });
    readRepeatedly(lab, new ClientProcess(lab, `reader${n}`));
  }
  await lab.run();
  for (const { operation, tag, outcome, at } of calls) {
    const own = lab.writes(operation.prefix).filter(({ key, value }) => key.includes(tag) || value.includes(tag));
    const effects = new Set(own.filter(({ type }) => type === (operation.deletes ? "delete" : "put")).map(({ revision }) => revision)).size;
    const isDone = outcome.kind === "done" && outcome.value !== false;
    const reported = outcome.kind === "done" && !isDone ? "without effect" : describe(outcome);
    const message = `${tag} of ${at} ms took effect ${effects} times, and was reported as ${reported}`;
    lab.report.check("effect-once", effects <= 1, message);
    if (outcome.kind !== "unknown") lab.report.check("true-outcome", isDone === effects > 0, message);
  }
}

/** Checks that one faulty member fails no read, and delays at most one. */
function readRepeatedly(lab: Lab, client: ClientProcess): void {
  const delayedBy = new Set<unknown>();
  lab.repeat([500, 2_000], async () => {
    const from = lab.now;
    const outcome = await lab.attempt(client.q.kv.get("put"));
    if (!client.hadQuorum(from)) return;
    const message = `a read of ${client.name} took from ${from} to ${lab.now} ms: ${describe(outcome)}`;
    lab.report.check("call-fails-over", outcome.kind === "done" && lab.now - from <= FAILOVER_MS, message);
    const outage = lab.nemesis.episodes.findLast(({ members }) => members.length > 0);
    const isSlow = lab.now - from > SLOW_MS;
    lab.report.check("no-repeated-timeouts", !isSlow || !delayedBy.has(outage), `again in the same outage, ${message}`);
    if (isSlow) delayedBy.add(outage);
  });
}

/** Busy processes, whose calls share requests. Each result identifies its call, so one that reaches another caller is noticed. */
import type { FullClient } from "../../../../client/all.ts";
import { ClientProcess } from "../client-process.ts";
import { type Lab, describe } from "../lab.ts";

const CALLS_AT_ONCE = 6;

interface Operation {
  /** Of the keys that it writes. */
  readonly prefix: string;
  /** @param n unique among the calls that start together @returns the revision of its write, and whether the rest of the result is its own */
  readonly call: (q: FullClient, tag: string, n: number) => Promise<{ readonly revision?: number; readonly isOwn?: boolean }>;
}

const OPERATIONS: readonly Operation[] = [
  { prefix: "ttl/", call: async (q, tag) => ({ revision: await q.kv.put(`ttl/${tag}`, tag, { ttl: "1h" }) }) },
  { prefix: "put/", call: async (q, tag) => ({ revision: await q.kv.put(`put/${tag}`, tag, { idempotencyKey: tag }) }) },
  { prefix: "/quorate/counters/", call: async (q, tag, n) => ({ isOwn: (await q.counter(tag).add(n)) === BigInt(n) }) },
  { prefix: "/quorate/queues/q/i/", call: async (q, tag) => ({ isOwn: typeof (await q.queue("q").put(tag)) === "string" }) },
  {
    prefix: "locked/",
    // Few locks, so that some calls have to wait.
    call: (q, tag, n) =>
      q.withLock(`lock${n % 3}`, { wait: "20s" }, async (hold) => {
        const { revision } = await hold.txn().put(`locked/${tag}`, tag).commitAndRelease();
        return { revision, isOwn: hold.key.includes(`/lock${n % 3}/`) };
      }),
  },
];

export async function busy(lab: Lab): Promise<void> {
  const checks: (() => void)[] = [];
  for (const name of ["app1", "app2"]) {
    const { q, rng, network } = new ClientProcess(lab, name);
    lab.repeat([1_000, 5_000], async (iteration) => {
      const calls = Array.from({ length: CALLS_AT_ONCE }, async (_, n) => {
        const { prefix, call } = rng.pick(OPERATIONS);
        const tag = `${name}-${iteration}-${n}-call`;
        const outcome = await lab.attempt(call(q, tag, n + 1), "held", "sessionLost", "staleHolder");
        checks.push(() => {
          const own = lab.writes(prefix).filter(({ type, key, value }) => type === "put" && (key.includes(tag) || value.includes(tag)));
          const revisions = [...new Set(own.map(({ revision }) => revision))];
          const message = `${tag} wrote ${prefix} at [${revisions.join()}], and was reported as ${describe(outcome)}`;
          lab.report.check("effect-once", revisions.length <= 1, message);
          if (outcome.kind !== "unknown") lab.report.check("true-outcome", (outcome.kind === "done") === revisions.length > 0, message);
          if (
            outcome.kind !== "done" ||
            !network.sent.some(({ path, init }) => path === "/v1/calls" && (init.body as string).includes(tag))
          )
            return;
          const { revision = revisions[0], isOwn = true } = outcome.value;
          lab.report.check("batched-own-result", isOwn && revision === revisions[0], `${message}: ${JSON.stringify(outcome.value)}`);
        });
      });
      await Promise.all(calls);
    });
  }
  await lab.run();
  for (const check of checks) check();
}

/** Clients that take from rate limits: together from one subject, alone from their own, and in bursts. */
import { limitState, setLimit, takeFromLimit } from "../../../../client/tiny.ts";
import { ClientProcess } from "../client-process.ts";
import type { Lab } from "../lab.ts";

const PER_MS = 10_000;
const RULE = { limit: 3, per: `${PER_MS}ms`, burst: 2 };
const REFILL_MS = PER_MS / RULE.limit;
/** A member learns the store's clock from the leader, and so can be behind by the latency of a few messages. */
const CLOCK_ERROR_MS = 50;

/** An action was allowed at some time in this period. */
interface Allowed {
  readonly from: number;
  readonly until: number;
}

export async function limits(lab: Lab): Promise<void> {
  const operator = new ClientProcess(lab, "operator");
  await setLimit(operator.q, "api", RULE);
  const allowed: Allowed[] = [];
  for (const n of [1, 2, 3]) {
    const { q } = new ClientProcess(lab, `taker${n}`);
    lab.repeat([100, 5_000], async () => {
      if (lab.nemesis.injects("redeclaration", 0.2)) await lab.attempt(setLimit(q, "api", RULE));
      const from = lab.now;
      if ((await q.limiter("api").take("shared")).ok) allowed.push({ from, until: lab.now });
    });
  }
  const retrier = new ClientProcess(lab, "retrier");
  lab.repeat([100, 2_000], () => retryAfter(lab, retrier, "api"));
  lab.repeat([5_000, 15_000], (n) => changeRule(lab, operator, `changed${n}`));
  const rivals = Array.from({ length: 40 }, (_, n) => new ClientProcess(lab, `rival${n}`));
  await contend(lab, rivals, "first"); // outages spread a burst over time, so that it rarely causes contention
  lab.repeat([15_000, 30_000], (n) => contend(lab, rivals.slice(0, 10), `burst${n}-`));
  await lab.run();
  checkRate(lab, allowed);
}

function checkRate({ report }: Lab, allowed: readonly Allowed[]): void {
  const countIn = (from: number, until: number): number => allowed.filter((one) => one.from >= from && one.until <= until).length;
  for (const { from } of allowed) {
    const inPeriod = countIn(from, from + PER_MS);
    report.check("limit-per-period", inPeriod <= RULE.limit + RULE.burst, `${inPeriod} were allowed in the period from ${from} ms`);
    for (const { until } of allowed.filter((one) => one.from >= from)) {
      const count = countIn(from, until);
      const available = RULE.burst + (until - from + CLOCK_ERROR_MS) / REFILL_MS;
      report.check("limit-refill", count <= available, `${count} were allowed from ${from} to ${until} ms`);
    }
  }
}

/** Takes from a subject that nobody else uses. If that is refused, tries again exactly when the answer says. */
async function retryAfter(lab: Lab, { q, name }: ClientProcess, limit: string): Promise<void> {
  const sentMs = lab.now;
  const first = await lab.attempt(takeFromLimit(q, limit, name));
  if (first.kind !== "done" || first.value.ok) return;
  const { retryAfterMs } = first.value;
  const dueMs = sentMs + retryAfterMs;
  const refusal = `${name} was told at ${lab.now} ms to retry after ${retryAfterMs} ms`;
  lab.report.check("limit-refill", retryAfterMs <= REFILL_MS + CLOCK_ERROR_MS, refusal);
  await lab.time.sleep(retryAfterMs);
  const second = await lab.attempt(takeFromLimit(q, limit, name));
  if (second.kind !== "done") return;
  // A late copy of a refused request counts as someone else who was faster. It moves the time of the next token by a whole refill.
  const wasTaken = lab.now + second.value.retryAfterMs >= dueMs + REFILL_MS - CLOCK_ERROR_MS;
  lab.report.check("limit-retry-after", second.value.ok || wasTaken, `${refusal}, and was refused again`);
}

/** Uses up a strict rule, and relaxes it. */
async function changeRule(lab: Lab, { q, name }: ClientProcess, limit: string): Promise<void> {
  if ((await lab.attempt(setLimit(q, limit, { limit: 1, per: "1h" }))).kind !== "done") return;
  await lab.attempt(takeFromLimit(q, limit, name));
  if ((await lab.attempt(setLimit(q, limit, RULE))).kind !== "done") return;
  const first = await lab.attempt(takeFromLimit(q, limit, name));
  if (first.kind !== "done") return;
  await lab.time.sleep(PER_MS);
  const second = await lab.attempt(takeFromLimit(q, limit, name));
  if (second.kind !== "done") return;
  lab.report.check("changed-limit-applies", second.value.ok, `at ${lab.now} ms, ${limit} refuses one period after its rule was relaxed`);
}

/** All take at once from a subject that has enough for all. None may be refused. */
async function contend(lab: Lab, clients: readonly ClientProcess[], subject: string): Promise<void> {
  const rule = { limit: 1, per: "1h", burst: 1_000 };
  const takeMany = async ({ q }: ClientProcess) => {
    const own = [];
    for (let n = 0; n < 20; n++) own.push(await lab.attempt(takeFromLimit(q, "wide", subject, { rule })));
    return own;
  };
  const outcomes = (await Promise.all(clients.map(takeMany))).flat();
  for (const outcome of outcomes) {
    if (outcome.kind !== "done") continue;
    lab.report.check("limit-contended", outcome.value.ok, `${subject} refused: ${JSON.stringify(outcome.value)}`);
  }
  const allowed = outcomes.filter((one) => one.kind === "unknown" || (one.kind === "done" && one.value.ok)).length;
  const granted = outcomes.filter((one) => one.kind === "done" && one.value.ok).length;
  const state = await lab.attempt(limitState(clients[0]!.q, "wide", subject, { rule }));
  if (state.kind !== "done") return;
  const charged = rule.burst - state.value.remaining;
  lab.report.check(
    "limit-charged-once",
    granted <= charged && charged <= allowed,
    `by ${lab.now} ms, ${subject} was charged ${charged} times for ${allowed} actions`,
  );
}

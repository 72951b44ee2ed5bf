/** A queue that is pushed to an unreliable function, which acknowledges with its writes; and a subscription that feeds another queue. */
import { type SubscriptionEvent, text, verifyDelivery } from "../../../../client/tiny.ts";
import { ClientProcess } from "../client-process.ts";
import type { Lab } from "../lab.ts";
import { FUNCTION_URL } from "../members.ts";
import { checkGroupOrder, messagesOf } from "../queue-history.ts";

const SECRET = `whsec_${btoa("0123456789abcdef0123456789abcdef")}`;
const TARGET = { url: FUNCTION_URL, secret: SECRET, timeout: "3s", concurrency: 4, backoff: { min: "200ms", max: "2s" } };
const SUBSCRIPTION = { source: { prefix: "watched/" } };
/** Longer than the visibility timeout of a push, so that messages of a deposed leader have returned. */
const DRAIN_MS = 60_000;

export async function push(lab: Lab): Promise<void> {
  const { q } = new ClientProcess(lab, "operator");
  const accepted = new Set<string>();
  const idsOfBodies = new Map<string, Set<string>>();
  lab.receiver = receiverOf(lab, idsOfBodies);
  await q.queue("jobs").configure({ maxDeliveries: 100 });
  await q.queue("jobs").pushTo(TARGET);
  await q.subscriptions.put("changes", SUBSCRIPTION);
  for (const n of [1, 2]) {
    const { q: own, rng, name } = new ClientProcess(lab, `producer${n}`);
    lab.repeat([300, 3_000], async (iteration) => {
      if (lab.nemesis.injects("redeclaration", 0.2)) {
        await lab.attempt(own.queue("jobs").pushTo(TARGET));
        await lab.attempt(own.subscriptions.put("changes", SUBSCRIPTION));
      }
      const body = `${name}-${iteration}`;
      const put = await lab.attempt(own.queue("jobs").put(body, rng.hit(0.6) ? { group: rng.pick(["a", "b"]) } : {}));
      if (put.kind === "done") accepted.add(body);
      await lab.attempt(own.kv.put(`watched/${rng.int(1, 4)}`, body, rng.hit(0.3) ? { ttl: "2s" } : {}));
    });
  }
  await lab.run(DRAIN_MS);
  checkPushes(lab, accepted, idsOfBodies);
  checkSubscription(lab);
}

function receiverOf(lab: Lab, idsOfBodies: Map<string, Set<string>>): (request: Request) => Promise<Response> {
  const { q, rng } = new ClientProcess(lab, "function");
  return async (request) => {
    const message = await verifyDelivery(request, { secret: SECRET, codec: text });
    idsOfBodies.set(message.value, (idsOfBodies.get(message.value) ?? new Set<string>()).add(request.headers.get("webhook-id")!));
    await lab.time.sleep(rng.hit(0.05) ? 5_000 : rng.int(1, 300)); // sometimes beyond the timeout
    if (rng.hit(0.1)) return new Response(null, { status: 500 });
    const { kind } = await lab.attempt(q.txn().acknowledge(message).put(`effects/${message.value}`, "done").commit(), "receiptExpired");
    return new Response(null, { status: kind === "done" && !rng.hit(0.1) ? 204 : 500 });
  };
}

function checkPushes(lab: Lab, accepted: ReadonlySet<string>, idsOfBodies: ReadonlyMap<string, ReadonlySet<string>>): void {
  const { report } = lab;
  const messages = messagesOf(lab, "jobs");
  const effects = lab.writes("effects/").map(({ key }) => key.slice("effects/".length));
  for (const body of new Set([...accepted, ...messages.map((one) => one.body)])) {
    const count = effects.filter((one) => one === body).length;
    report.check("push-no-loss", count > 0, `${body} has had no effect`);
    report.check("push-effect-once", count <= 1, `${body} has had ${count} effects`);
  }
  report.checkNone("push-group-order", checkGroupOrder(messages));
  const ids = [...idsOfBodies.values()].flatMap((ofBody) => [...ofBody]);
  const isStable = ids.length === idsOfBodies.size && new Set(ids).size === ids.length;
  report.check("push-stable-id", isStable, `${idsOfBodies.size} messages had ${ids.length} IDs, ${new Set(ids).size} of them distinct`);
}

/** The messages must be the committed changes in order, except for those that a reset stands for. */
function checkSubscription(lab: Lab): void {
  let expected = lab.writes("watched/").map(({ type, key, revision }) => ({ revision, text: `key.${type} ${key} at ${revision}` }));
  const groups = new Map<unknown, string | null>();
  for (const { body, group } of messagesOf(lab, "changes")) {
    const event = JSON.parse(body) as SubscriptionEvent;
    if (event.type === "reset") {
      lab.report.check(
        "subscription-no-gap",
        lab.nemesis.enabled.has("compaction") || lab.nemesis.enabled.has("fullStore"),
        "a needless reset",
      );
      expected = expected.filter(({ revision }) => revision > event.revision);
      continue;
    }
    const { key } = event as { key: string };
    lab.report.check("subscription-groups", group !== null && group === (groups.get(key) ?? group), `${key} is in the group ${group}`);
    groups.set(key, group);
    const [found, wanted] = [`${event.type} ${key} at ${event.revision}`, expected.shift()?.text];
    lab.report.check("subscription-no-gap", found === wanted, `the queue got ${found} instead of ${wanted}`);
  }
  lab.report.check("subscription-no-gap", expected.length === 0, `${expected[0]?.text} has never reached the queue`);
}

/** Mutants for deduplication, recipe permissions, counters, rate limits, push, queues and schedules. Their tests are in many folders, so each names its own. */
import type { Mutant } from "./mutant.ts";

export const RECIPE_BUGS: readonly Mutant[] = [
  {
    id: "dedup-accepts-other-request",
    what: "a different request with a used idempotency key gets the result of the first one",
    edits: [{ file: "core/recipes/dedup.ts", find: "!kv.value.startsWith(digest)", replace: "false" }],
    detectedBy: { file: "test/integration/recipes/queue.test.ts", name: "even if the first attempt has filled the queue" },
  },
  {
    id: "dedup-shared-by-callers",
    what: "one caller's idempotency key suppresses the request of another",
    edits: [
      {
        file: "core/api/v1/idempotency/deduplicator.ts",
        find: "hasOwnRecords ? await recordsOfCaller",
        replace: "!hasOwnRecords ? await recordsOfCaller",
      },
    ],
    detectedBy: { file: "test/integration/access/recipe-roles.test.ts", name: "each caller's addition counts once" },
  },
  {
    id: "permission-trusts-transactions",
    what: "a caller's own transaction may make the writes that a verb reserves for its recipe",
    edits: [{ file: "core/access/verb-access.ts", find: "!isFromRecipe || ", replace: "" }],
    detectedBy: { file: "core/access/scoped-verbs.test.ts", name: "lower the fence" },
  },
  {
    id: "token-keeps-old-revocations",
    what: "a token that has been used does not notice its revocation",
    edits: [{ file: "core/access/revoked-tokens.ts", find: " || known.version !== version", replace: "" }],
    detectedBy: { file: "test/integration/v1/missed-revocations.test.ts", name: "a derived token that was revoked" },
  },
  {
    id: "verified-token-serves-any-request",
    what: "a token for one request works for others once it is cached",
    edits: [{ file: "core/access/authenticator.ts", find: " || !isValidFor(known, request)", replace: "" }],
    detectedBy: { file: "test/integration/v1/missed-revocations.test.ts", name: "a token for one request" },
  },
  {
    id: "lock-trusts-local-data",
    what: "a member that has missed an acquisition grants the lock again",
    edits: [{ file: "core/api/v1/operations/locks/free-lock.ts", find: "compare: [isEmpty(prefix)]", replace: "compare: []" }],
    detectedBy: { file: "test/integration/v1/lagging-member.test.ts", name: "a lock was acquired" },
  },
  {
    id: "lock-refused-by-local-data",
    what: "a member that has missed a release refuses the lock",
    edits: [{ file: "core/api/v1/operations/locks/free-lock.ts", find: "await lockHolder(context, params.name)", replace: "holder" }],
    detectedBy: { file: "test/integration/v1/lagging-member.test.ts", name: "a lock was released" },
  },
  {
    id: "refused-acquisition-keeps-entry",
    what: "an acquisition that reports the lock as held stays in its wait queue",
    edits: [{ file: "core/api/v1/idempotency/repeated-requests.ts", find: "run(Math.max(1, waitMs))", replace: "run(waitMs)" }],
    detectedBy: { file: "test/integration/client/locks/refused-acquisitions.test.ts", name: "the outcome of joining is unknown" },
  },
  {
    id: "counter-forgets-request",
    what: "a repeated addition or take counts twice",
    edits: [{ file: "core/store/counters/counters.ts", find: "return ok ? {", replace: "return !ok ? {" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "is kept in its session" },
  },
  {
    id: "counter-ignores-conditions",
    what: "an addition or take runs although its guard is lost",
    edits: [{ file: "core/store/counters/counters.ts", find: "if (!plan.succeeded) return executePlan(plan, context);", replace: "" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "has no effect if they fail" },
  },
  {
    id: "counter-ignores-shards",
    what: "a bound does not count the shards",
    edits: [{ file: "core/store/counters/counter-value.ts", find: "own + sumOf(shards)", replace: "own" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "bounds the total with the shards" },
  },
  {
    id: "counter-needs-no-permission",
    what: "any caller may add and take",
    edits: [{ file: "core/store/auth/touched-keys.ts", find: "return touchCounter(command, touch);", replace: "return;" }],
    detectedBy: { file: "core/access/scoped-verbs.test.ts", name: "a verb allows what its name says" },
  },
  {
    id: "limit-periods-refill-each-other",
    what: "a take under one period drops what is used under the others",
    edits: [{ file: "core/store/counters/limit-usage.ts", find: ".slice(0, USAGES_MAX - 1)", replace: ".slice(0, 0)" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "different periods separately" },
  },
  {
    id: "limit-anyone-overrides",
    what: "a caller that may only take overrides the stored rule",
    edits: [{ file: "core/store/counters/limit-usage.ts", find: "isOverride && !command.mayOverride", replace: "false" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "the permission to override" },
  },
  {
    id: "limit-expires-by-old-rule",
    what: "a subject is deleted although a slower rule needs it",
    edits: [{ file: "core/store/counters/limit-usage.ts", find: "Math.max(byStored, ", replace: "Math.max(0, " }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "has become slower needs them" },
  },
  {
    id: "limit-upgrade-forgets-keys",
    what: "what subjects have used is lost when the hold ends",
    edits: [{ file: "core/store/counters/counters.ts", find: "usagesIn(store.get(command.key))", replace: "[]" }],
    detectedBy: { file: "core/store/counters/counters.test.ts", name: "continues from the key" },
  },
  {
    id: "limit-refuses-from-stale-state",
    what: "a member that is behind refuses a take",
    edits: [{ file: "core/api/v1/operations/limit-takes.ts", find: "await call.member.readBarrier();", replace: "" }],
    detectedBy: { file: "test/integration/v1/counter-commands.test.ts", name: "a member that is behind" },
  },
  {
    id: "limit-flood-reaches-log",
    what: "concurrent takes beyond the limit are proposed",
    edits: [{ file: "core/api/v1/operations/limit-takes.ts", find: "ahead.tokens + command.n <=", replace: "command.n <=" }],
    detectedBy: { file: "test/integration/v1/counter-commands.test.ts", name: "a flood writes only" },
  },
  {
    id: "limit-refusal-needs-no-permission",
    what: "any caller learns the state of an exhausted subject",
    edits: [
      { file: "core/api/v1/operations/counter-commands.ts", find: 'checkAccess(auth, caller, "recipePut", oneKey(key));', replace: "" },
    ],
    detectedBy: { file: "test/integration/v1/counter-commands.test.ts", name: "a reply without a command" },
  },
  {
    id: "limit-refusal-outlives-reset",
    what: "a process keeps refusing a subject that it has reset",
    edits: [{ file: "client/counters/known-refusals.ts", find: "refusals.delete(path);", replace: "" }],
    detectedBy: { file: "test/integration/client/counters/limiter.test.ts", name: "by any client of the process" },
  },
  {
    id: "push-accepts-other-report",
    what: "a cached report of another run acknowledges a job",
    edits: [{ file: "core/leader/push-failure.ts", find: "report.id === id", replace: "true" }],
    detectedBy: { file: "test/integration/client/jobs/job-protocol.test.ts", name: "the report of another run" },
  },
  {
    id: "push-id-changes-with-deployment",
    what: "a retry has another webhook-id after its target is declared again",
    edits: [{ file: "core/recipes/push/target.ts", find: "old?.nonce ?? ", replace: "" }],
    detectedBy: { file: "test/integration/client/push/push.test.ts", name: "a retry keeps its webhook-id" },
  },
  {
    id: "push-id-shared-by-apps",
    what: "two apps send the same webhook-id, so a receiver discards one message as a duplicate",
    edits: [{ file: "core/leader/push-attempt.ts", find: "msg_${nonce}_", replace: "msg_${queue}_" }],
    detectedBy: { file: "test/integration/client/push/push.test.ts", name: "two apps do not share a webhook-id" },
  },
  {
    id: "push-ignores-retry-after",
    what: "a message is retried sooner than its receiver has asked",
    edits: [{ file: "core/recipes/push/retry-delay.ts", find: "Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)", replace: "0" }],
    detectedBy: { file: "test/integration/v1/push.test.ts", name: "retries after Retry-After" },
  },
  {
    id: "queue-delivers-once-too-often",
    what: "a message whose last delivery times out is delivered again",
    edits: [{ file: "core/recipes/queues/queue-due.ts", find: "deliveries < maxDeliveries", replace: "deliveries <= maxDeliveries" }],
    detectedBy: { file: "test/integration/recipes/queue.test.ts", name: "is dead after too many consumers have died" },
  },
  {
    id: "queue-group-stays-blocked",
    what: "a group stays blocked after the visibility timeout of its message",
    edits: [{ file: "core/recipes/queues/queue-due.ts", find: "freed(name, kv.key)", replace: "[deleteOp(oneKey(kv.key))]" }],
    detectedBy: { file: "test/integration/recipes/queue.test.ts", name: "releases its group" },
  },
  {
    id: "queue-length-omits-in-flight",
    what: "messages in flight do not count towards the maximum length",
    edits: [{ file: "core/recipes/queues/queue-bound.ts", find: ", STATE.inFlight]", replace: "]" }],
    detectedBy: { file: "test/integration/recipes/queue.test.ts", name: "count towards the maximum length" },
  },
  {
    id: "schedule-drifts",
    what: "a late run shifts all later runs of an interval",
    edits: [
      {
        file: "core/recipes/queues/schedule.ts",
        find: "dueMs + (Math.floor((ms - dueMs) / everyMs) + 1) * everyMs",
        replace: "ms + everyMs",
      },
    ],
    detectedBy: { file: "test/integration/recipes/schedule.test.ts", name: "is not shifted by late checks" },
  },
  {
    id: "schedule-fires-twice",
    what: "two members both send the message of one run",
    edits: [{ file: "core/recipes/queues/schedule-firing.ts", find: "modifiedAt(scheduleKey(name), modRevision), ", replace: "" }],
    detectedBy: { file: "test/integration/recipes/schedule.test.ts", name: "however many members check" },
  },
  {
    id: "schedule-resumed-by-deployment",
    what: "changing a paused schedule resumes it",
    edits: [{ file: "core/recipes/queues/schedule.ts", find: "paused: old?.paused, ", replace: "" }],
    detectedBy: { file: "test/integration/client/queues/schedules.test.ts", name: "a pause outlasts a deployment" },
  },
];

/** The pages of the SDK reference, and the section in which each declaration appears. */

export interface Entry {
  /** What a program imports. */
  readonly name: string;
  /** Relative to the project's root. */
  readonly source: string;
  readonly summary: string;
}

export const ENTRIES: readonly Entry[] = [
  { name: "quorate-client", source: "client/all.ts", summary: "The client, jobs, and adapters for other libraries." },
  {
    name: "quorate-client/tiny",
    source: "client/tiny.ts",
    summary: "For small bundles: each recipe is a function that takes the client.",
  },
  { name: "quorate-client/hono", source: "client/hono/hono.ts", summary: "Middleware for Hono." },
  { name: "quorate-client/unstorage", source: "client/stores/unstorage.ts", summary: "A driver for unstorage." },
  { name: "quorate/testing", source: "testing/test-store.ts", summary: "An in-memory store for tests, with virtual time." },
];

export interface Section {
  readonly title: string;
  /** Matches the paths of its sources, without `.ts`. The first section that matches counts. */
  readonly modules: RegExp;
  /** What it begins with, from whichever module: exports, and methods that are listed here instead of under their class. */
  readonly first?: readonly string[];
  readonly introduction?: string;
}

export interface PageContents {
  /** The page is docs/reference/sdk-NAME.md. */
  readonly name: string;
  readonly title: string;
  /** The pages with examples, relative to docs/ and without `.md`. */
  readonly guides: readonly string[];
  readonly sections: readonly Section[];
}

/** Matches modules of the recipes, which have the same name in client and core/recipes. */
const recipe = (names: string): RegExp => new RegExp(`^(client|core/recipes)(?!/hono/)(/\\w+)?/(${names})(-operations)?$`);

/** Other pages link to these properties instead of repeating them. */
export const SHARED: Section = {
  title: "Shared options and types",
  modules: /^(core\/recipes\/(client-port|durations|retry|follow|watch-supervisor)|core\/bytes\/bytes|client\/wire\/wire)$/,
  first: ["Duration", "CallOptions", "ReadOptions", "OnceOptions", "WaitOptions", "FollowOptions"],
};

export const CONTENTS: readonly PageContents[] = [
  {
    name: "client",
    title: "Connections and errors",
    guides: ["guides/javascript-client", "guides/access-control", "operations/durable-objects"],
    sections: [
      {
        title: "Connecting",
        modules: /^client\/(all|full-client|connect|env|host|transport\/(http-store|retry-policy|token-source|binding))$/,
        first: ["fromEnv", "connect", "FullClient"],
        introduction:
          "`quorate-client/tiny` also exports `fromEnv` and `connect`. They take the same arguments, but return a [Client](#client), which has methods only for keys and transactions. The methods of both clients are listed [by topic](sdk.md#contents).",
      },
      SHARED,
      {
        title: "Errors",
        modules: /^(core\/(errors|error-reasons)|client\/(outcome|log))$/,
        first: ["QuorateError", "isQuorateError", "isUnknown", "isUnavailable"],
      },
      { title: "Scoped tokens", modules: /^(client\/tokens\/tokens|core\/tokens\/.*)$/ },
      { title: "Sharding", modules: /^client\/shards$/, first: ["connectShards"] },
    ],
  },
  {
    name: "keys",
    title: "Keys and transactions",
    guides: ["guides/javascript-client"],
    sections: [
      { title: "Reading and writing keys", modules: /^client\/keys\/keys$/, first: ["q.kv", "q.keys"] },
      { title: "Transactions", modules: /^client\/keys\/txn$/, first: ["q.txn", "Txn", "TxnOptions"] },
      { title: "Codecs", modules: /^client\/keys\/(values|text-events)$/, first: ["json", "text", "bytes"] },
      { title: "Caching", modules: /^client\/keys\/near-cache$/, first: ["q.nearCache"] },
    ],
  },
  {
    name: "jobs",
    title: "Jobs",
    guides: ["guides/jobs"],
    sections: [
      {
        title: "Defining jobs",
        modules: /^client\/jobs\/(job|connection)$/,
        first: ["defineJobs", "job", "JobOptions", "JobSchedule", "JobContext", "JobsOptions"],
      },
      { title: "Enqueuing and serving jobs", modules: /^client\/jobs\/(job-set|sync)$/ },
      { title: "Controlling retries", modules: /^client\/jobs\// },
    ],
  },
  {
    name: "locks",
    title: "Locks and elections",
    guides: ["recipes/locks", "recipes/barriers", "recipes/elections"],
    sections: [
      {
        title: "Locks",
        modules: recipe("locks?|lock-hold|lock-overloads|lock-reads|acquisition"),
        first: [
          "q.withLock",
          "q.lock",
          "q.tryLock",
          "q.locks",
          "q.lockState",
          "q.breakLock",
          "q.queueForLock",
          "q.resumeLock",
          "q.releaseLock",
          "OwnedAcquireOptions",
          "LockReadOptions",
        ],
      },
      {
        title: "Sessions, holds and fencing",
        modules: recipe("session|hold|fence"),
        first: ["q.session", "q.resumeSession", "q.resume", "q.fence"],
      },
      { title: "Read-write locks", modules: recipe("rwlock"), first: ["q.rwlock", "q.resumeWrite"] },
      { title: "Semaphores", modules: recipe("semaphore|deletion"), first: ["q.semaphore"] },
      { title: "Barriers and rendezvous", modules: recipe("barrier|rendezvous"), first: ["q.barrier", "q.rendezvous"] },
      { title: "Elections", modules: recipe("election"), first: ["q.runAsLeader", "q.election", "Election"] },
    ],
  },
  {
    name: "queues",
    title: "Queues and topics",
    guides: ["recipes/queues"],
    sections: [
      {
        title: "Queues",
        modules: recipe("queue(-.*)?"),
        first: ["q.queue", "Queue"],
        introduction: "`Queue.pushTo` and `Queue.target` are listed under [push delivery](sdk-push.md#targets).",
      },
      { title: "Topics", modules: recipe("topic"), first: ["q.topic"] },
    ],
  },
  {
    name: "push",
    title: "Push delivery and schedules",
    guides: ["recipes/push", "guides/jobs"],
    sections: [
      { title: "Targets", modules: recipe("target(-.*)?"), first: ["Queue.pushTo", "Queue.target"] },
      { title: "Verifying deliveries", modules: /^client\/push\/(verify-delivery|request-parts)$/ },
      { title: "Schedules", modules: recipe("schedule|listings"), first: ["q.schedules", "ScheduleSpec"] },
      { title: "Subscriptions", modules: recipe("subscription(-.*)?"), first: ["q.subscriptions"] },
    ],
  },
  {
    name: "services",
    title: "Services, pools and groups",
    guides: ["recipes/services", "recipes/elections"],
    sections: [
      {
        title: "Services",
        modules: recipe("services|service-check|service-fetch|gateway/headers|announcement|service-statements|registration"),
        first: ["q.services", "instanceUrl"],
      },
      { title: "Pools and load balancing", modules: recipe("pools|pool-member|pick|picker"), first: ["q.pool", "Pool"] },
      { title: "Groups", modules: recipe("groups|membership|registry"), first: ["q.group"] },
      { title: "Tasks", modules: recipe("task"), first: ["q.task"] },
    ],
  },
  {
    name: "config",
    title: "Configuration",
    guides: ["recipes/config"],
    sections: [
      {
        title: "Publishing and reading values",
        modules: recipe("config|config-changes|rollback|typed-config|typed-near-config|rollout|publications"),
        first: ["q.config"],
      },
    ],
  },
  {
    name: "counters",
    title: "Counters and rate limits",
    guides: ["recipes/limits"],
    sections: [
      { title: "Counters", modules: recipe("counter"), first: ["q.counter", "q.sequence"] },
      { title: "Rate limits", modules: recipe("limit|limiter|rule"), first: ["q.limiter"] },
    ],
  },
  {
    name: "hono",
    title: "Hono middleware",
    guides: ["guides/hono-middleware"],
    sections: [{ title: "Middleware", modules: /^client\/hono\// }],
  },
  {
    name: "adapters",
    title: "Adapters",
    guides: ["guides/javascript-client", "guides/hono-middleware"],
    sections: [
      { title: "Edge replicas", modules: /^client\/edge$/ },
      { title: "Connecting to etcd", modules: /^client\/etcd$/ },
      { title: "IndexedDB", modules: /^client\/idb-cache$/ },
      { title: "hono-rate-limiter", modules: /^client\/stores\/rate-limiter$/ },
      { title: "Better Auth", modules: /^client\/stores\/better-auth$/ },
      { title: "Keyv", modules: /^client\/stores\/keyv$/ },
      { title: "unstorage and Nitro", modules: /^client\/stores\/unstorage$/ },
    ],
  },
  {
    name: "testing",
    title: "Testing",
    guides: ["guides/testing"],
    sections: [
      { title: "The test store", modules: /^testing\/test-store$/ },
      { title: "Network faults", modules: /^testing\/test-network$/ },
      { title: "Virtual time", modules: /^testing\/virtual-time$/ },
    ],
  },
];

/** Interfaces that are documented like classes, with a heading for each method. */
export const CLASS_LIKE: ReadonlySet<string> = new Set(["Election", "Task", "Job", "JobSet", "Shards"]);

/** Types through which the recipes reach a store. The index names them, and they have no entry of their own. */
export const LOW_LEVEL: ReadonlySet<string> = new Set([
  "RecipeContext",
  "Store",
  "ClientStore",
  "Host",
  "WatchRequest",
  "ObjectBinding",
  "Candidate",
  "ElectionState",
  "Observation",
  "ConfigStep",
]);

/** The kinds of recipes, where their keys are stored, and how each verb may change them. Tokens and roles are granted in these terms. */

/**
 * How a request changes keys. This distinguishes the verbs of a recipe: a queue's producer appends keys, and a consumer deletes them.
 *
 * - `append`: new keys whose names the store completes
 * - `create`: a key, on condition that it does not exist
 * - `put`: a key, whether it exists or not
 * - `recipePut`, `recipeDelete`: only a write that the server makes when it runs the recipe, and none in a transaction of the caller
 * - `manage`: operations that keys cannot express, such as transferring leadership
 */
export type Change = "append" | "create" | "put" | "delete" | "recipePut" | "recipeDelete" | "manage";
/** `write` stands for any change. */
export type Need = "read" | "write" | Change;

/**
 * Allowed changes, by the key's suffix after the name: `""` is the name's own key, `/a/` is a prefix, and `/a` is one key. `/*` matches all
 * keys except settings, which begin with a dot. `acks/` stands for the keys under `Kind.also`.
 */
export type Changes = Readonly<Record<string, readonly Change[]>>;

export interface Kind {
  /** The keys are under `/quorate/<at>/<name>`. */
  readonly at: string;
  /** A second place, for the acknowledgements of a configuration. */
  readonly also?: string;
  /** Whether the state is in the name's own key, and not in keys below it. */
  readonly isOneKey?: true;
  /** Every verb may read all keys of the name. */
  readonly verbs: Readonly<Record<string, Changes>>;
}

const ANY: readonly Change[] = ["append", "create", "put", "delete", "recipePut", "recipeDelete", "manage"];
const KEEP: readonly Change[] = ["create", "put", "delete"];
/** A key that must not disappear. */
const SET: readonly Change[] = ["create", "put"];
/** A key that counts or decides something, so that not every value is allowed. */
const UPDATE: readonly Change[] = ["recipePut"];
/** A message, which a consumer may move or remove, but not add or alter. */
const MOVE: readonly Change[] = ["recipePut", "delete"];
/** A wait-queue entry. */
const WAITER: readonly Change[] = ["append", "create", "put", "delete"];
const ALL: Changes = { "": ANY, "/": ANY };

/** The kinds, by their name in an entry. */
export const KINDS: Readonly<Record<string, Kind>> = {
  services: { at: "services", verbs: { read: {}, register: { "/": KEEP } } },
  config: {
    at: "config",
    also: "config-acks",
    verbs: { read: {}, publish: { "/*": KEEP }, acknowledge: { "acks/": KEEP }, manage: { ...ALL, "acks/": ANY } },
  },
  pools: { at: "lb", verbs: { read: {}, report: { "/": KEEP } } },
  topics: { at: "topics", verbs: { read: {}, publish: { "/e/": ["append", "recipeDelete"] }, consume: { "/c/": KEEP }, manage: ALL } },
  tasks: { at: "tasks", verbs: { read: {}, direct: { "/spec": SET }, report: { "/p/": KEEP, "/w/": KEEP }, manage: ALL } },
  locks: { at: "locks", verbs: { read: {}, acquire: { "/": WAITER } } },
  rwlocks: { at: "rw", verbs: { read: {}, acquire: { "/": WAITER } } },
  semaphores: { at: "sem", verbs: { read: {}, acquire: { "/limit": ["create"], "/h/": WAITER, "/s/": WAITER }, manage: ALL } },
  barriers: { at: "barriers", isOneKey: true, verbs: { read: {}, close: { "": ["create"] }, open: { "": ["delete"] } } },
  rendezvous: { at: "rendezvous", verbs: { read: {}, enter: { "/": KEEP } } },
  queues: {
    at: "queues",
    verbs: {
      read: {},
      put: { "/i/": ["append"], "/d/": ["append"], "/n/": [...SET, "recipeDelete"], "/len": SET, "/condition": UPDATE },
      take: { "/i/": MOVE, "/d/": MOVE, "/f/": MOVE, "/g/": KEEP, "/x/": UPDATE, "/n/": ["recipeDelete"], "/condition": UPDATE },
      manage: ALL,
    },
  },
  schedules: { at: "schedules", isOneKey: true, verbs: { read: {}, manage: ALL } },
  subscriptions: { at: "subscriptions", isOneKey: true, verbs: { read: {}, manage: ALL } },
  elections: { at: "elections", verbs: { read: {}, campaign: { "/": WAITER }, manage: ALL } },
  groups: { at: "groups", verbs: { read: {}, join: { "/": KEEP } } },
  counters: { at: "counters", isOneKey: true, verbs: { read: {}, add: { "": UPDATE, "/": UPDATE }, manage: ALL } },
  limits: { at: "limits", verbs: { read: {}, take: { "/*": UPDATE }, manage: ALL } },
  fences: { at: "fences", isOneKey: true, verbs: { read: {}, advance: { "": UPDATE } } },
};

/** The kinds that an entry can contain, each with its verbs, for programs that create entries. */
export const TOKEN_VERBS: Readonly<Record<string, readonly string[]>> = {
  kv: ["read", "write"],
  ...Object.fromEntries(Object.entries(KINDS).map(([kind, { verbs }]) => [kind, Object.keys(verbs)])),
};

/** The groups of the v1 operations. Moving an operation to another group can change its permission check and its limits. */
import { CONFIG_OPS_MAX } from "../../../recipes/config/limits.ts";
import { ENTRY_MEMBERS } from "../../../recipes/registry/entry-values.ts";
import { parsedStore, sharedStore } from "../../../recipes/registry/parsed-store.ts";
import type { OperationGroup } from "../framework/operation-group.ts";

/** All groups, by their tag. */
export const GROUPS = {
  about: { tag: "about" },
  barriers: { tag: "barriers" },
  config: { tag: "config", txnOpsMax: CONFIG_OPS_MAX, wrapStore: sharedStore, writesAsRecipe: true },
  counters: { tag: "counters", writesAsRecipe: true },
  elections: { tag: "elections" },
  fences: { tag: "fences", writesAsRecipe: true },
  groups: { tag: "groups", userMembers: [""], wrapStore: parsedStore },
  kv: { tag: "kv" },
  leases: { tag: "leases", refusesGuard: true },
  limits: { tag: "limits", writesAsRecipe: true },
  locks: { tag: "locks" },
  pools: { tag: "pools", wrapStore: parsedStore },
  queues: { tag: "queues", userMembers: ["json"], writesAsRecipe: true },
  registrations: { tag: "registrations", userMembers: ENTRY_MEMBERS, wrapStore: parsedStore },
  rendezvous: { tag: "rendezvous" },
  roles: { tag: "roles" },
  rwlocks: { tag: "rwlocks" },
  schedules: { tag: "schedules", writesAsRecipe: true },
  semaphores: { tag: "semaphores" },
  services: { tag: "services", userMembers: ENTRY_MEMBERS, wrapStore: parsedStore },
  subscriptions: { tag: "subscriptions", writesAsRecipe: true },
  tasks: { tag: "tasks" },
  tokens: { tag: "tokens", refusesGuard: true },
  topics: { tag: "topics", writesAsRecipe: true },
  txn: { tag: "txn", userMembers: ["json"], txnOpsMax: "client" },
  watch: { tag: "watch" },
} as const satisfies Readonly<Record<string, OperationGroup>>;

/** The name of a group, for functions that create the same operation for several recipes. */
export type GroupName = keyof typeof GROUPS;

/** Lists all operations of v1, in the order of the reference page. */
import type { LazyOperation } from "./framework/operation.ts";
import { barrierOperations, fenceOperations, rendezvousOperations } from "./operations/locks/barriers.ts";
import { callsOperation } from "./operations/calls.ts";
import { configOperations } from "./operations/config/config.ts";
import { deletionOperations } from "./history/deletions.ts";
import { electionOperations } from "./operations/locks/elections.ts";
import { counterOperations } from "./operations/counters.ts";
import { historyOperations } from "./history/history.ts";
import { groupOperations } from "./operations/registry/groups.ts";
import { incidentOperations } from "./history/incident.ts";
import { kvOperations } from "./operations/kv.ts";
import { leaseOperations } from "./operations/leases.ts";
import { limitOperations } from "./operations/limits.ts";
import { limitSubjectOperations } from "./operations/limit-subjects.ts";
import { lockOperations } from "./operations/locks/locks.ts";
import { poolOperations } from "./operations/registry/pools.ts";
import { limitDeletion, queueDeletion, semaphoreDeletion, topicDeletion } from "./operations/recipe-deletions.ts";
import { namesOperation, queueNames } from "./operations/recipe-names.ts";
import { registrationOperations } from "./operations/registry/registrations.ts";
import { revisionOperations } from "./history/revisions.ts";
import { roleOperations } from "./operations/roles.ts";
import { rwlockOperations } from "./operations/locks/rwlocks.ts";
import { semaphoreOperations } from "./operations/locks/semaphores.ts";
import { queueOperations } from "./operations/queues/queues.ts";
import { discoveryOperations } from "./operations/registry/service-formats.ts";
import { serviceOperations } from "./operations/registry/service-instances.ts";
import { scheduleOperations } from "./operations/queues/schedules.ts";
import { subscriptionOperations } from "./operations/subscriptions.ts";
import { targetOperations } from "./operations/queues/targets.ts";
import { timelineOperations } from "./history/timeline.ts";
import { sessionOperations } from "./operations/sessions.ts";
import { tokenOperations } from "./operations/tokens.ts";
import { taskOperations, topicOperations } from "./operations/queues/topics.ts";
import { txnOperations } from "./operations/txn.ts";
import { undoOperations } from "./history/undo.ts";
import { watchOperations } from "./operations/watch.ts";

const GROUPS = [
  kvOperations,
  deletionOperations,
  historyOperations,
  undoOperations,
  revisionOperations,
  txnOperations,
  [callsOperation],
  watchOperations,
  leaseOperations,
  lockOperations,
  [namesOperation("locks")],
  electionOperations,
  [namesOperation("elections")],
  rwlockOperations,
  [namesOperation("rwlocks", "read-write locks")],
  semaphoreOperations,
  [semaphoreDeletion],
  [namesOperation("semaphores")],
  barrierOperations,
  [namesOperation("barriers", "closed barriers")],
  rendezvousOperations,
  [namesOperation("rendezvous")],
  fenceOperations,
  [namesOperation("fences")],
  serviceOperations,
  discoveryOperations,
  groupOperations,
  [namesOperation("groups")],
  configOperations,
  [namesOperation("config", "configurations")],
  poolOperations,
  [namesOperation("pools")],
  registrationOperations,
  counterOperations,
  [namesOperation("counters")],
  queueOperations,
  [queueDeletion],
  [queueNames],
  targetOperations,
  scheduleOperations,
  subscriptionOperations,
  topicOperations,
  [topicDeletion],
  [namesOperation("topics")],
  taskOperations,
  [namesOperation("tasks")],
  limitOperations,
  limitSubjectOperations,
  [limitDeletion],
  [namesOperation("limits", "rate limits")],
  tokenOperations,
  sessionOperations,
  roleOperations,
  incidentOperations,
  timelineOperations,
] as const;

/** The union of all operations, each with its own types. */
export type V1Operation = (typeof GROUPS)[number][number];

export const OPERATIONS: readonly LazyOperation[] = GROUPS.flat();

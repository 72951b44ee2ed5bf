/**
 * The entry `quorate/client`. Each recipe is a function that takes the client as its first argument, so that bundlers can leave out those
 * that are not used. `quorate/client/all` has the recipes as methods.
 */
export { Client, connect, type ConnectOptions } from "./connect.ts";
export { fromEnv } from "./env.ts";
export type { Platform } from "./host.ts";
export type { ClientStore, Fetch, RetryOptions, Token, TxnOptions } from "./http-store.ts";
export {
  type Change,
  type Entry,
  type GetOptions,
  Keys,
  type ListOptions,
  type Listing,
  type PutOptions,
  type WatchOptions,
  type WatchStep,
  type WriteOptions,
} from "./keys.ts";
export { type CacheStorage, NearCache, type NearCacheOptions, type SavedCache } from "./near-cache.ts";
export { type Outcome, isUnknown, outcomeOf } from "./outcome.ts";
export { type Data, type Guard, Txn, TxnBranch, type TxnDone, type TxnFound, type TxnStep } from "./txn.ts";
export { type Act, type PresignOptions, type Restriction, attenuate, presign, readToken, revokeToken } from "./tokens.ts";
export {
  type ConsumeOptionsOf,
  type NackOptions,
  type PutMessageOptions,
  Queue,
  QueueMessage,
  type QueueOptions,
  type TakeOptionsOf,
} from "./queue.ts";
export { type SubscribeOptions, Topic, type TopicMessage } from "./topic.ts";
export {
  type ChangeOptions,
  Config,
  type ConfigChanges,
  type ConfigOptions,
  type ConfigPublishOptions,
  type ConfigUpdate,
  type ConfigValue,
  type ConfigView,
} from "./config.ts";
export { type Codec, type StandardSchema, type SyncCodec, bytes, json, text } from "./values.ts";
export type { Wire } from "./wire.ts";

export { type ErrorCode, QuorateError, isQuorateError } from "../core/errors.ts";
export type { ErrorReason } from "../core/error-reasons.ts";
export type { Host, RecipeContext, Store } from "../core/recipes/client-port.ts";
export type { Duration } from "../core/recipes/durations.ts";

export { Session, type SessionJson, type SessionOptions } from "../core/recipes/session.ts";
export { Hold, type HoldJson } from "../core/recipes/hold.ts";
export { resumeHold } from "./acts/hold.ts";
export type { TurnOptions, WaitOptions } from "../core/recipes/turns.ts";
export { acquireLock, breakLock, queueForLock, releaseLock, resumeLock, tryLock, withLock } from "./acts/lock.ts";
export { type LockEntry, type LockOptions, type LockState, type LockTicket, acquireLockUnder, lockState } from "../core/recipes/lock.ts";
export { acquireLocks } from "./acts/locks.ts";
export { Holds } from "../core/recipes/locks.ts";
export { acquireRead, acquireWrite, downgradeRw, queueForRw, releaseRw, resumeRw, resumeWrite } from "./acts/rwlock.ts";
export {
  ReadHold,
  type RwEntry,
  type RwMode,
  type RwOptions,
  type RwState,
  type RwTicket,
  WriteHold,
  rwState,
} from "../core/recipes/rwlock.ts";
export { acquirePermits, queueForPermits, releasePermits, resumePermits, tryPermits } from "./acts/semaphore.ts";
export {
  type SemaphoreEntry,
  type SemaphoreOptions,
  type SemaphoreState,
  type SemaphoreTicket,
  semaphoreState,
  setSemaphoreLimit,
} from "../core/recipes/semaphore.ts";
export { closeBarrier, waitAtBarrier } from "./acts/barrier.ts";
export {
  type BarrierState,
  type BarrierWait,
  type CloseOptions,
  type Closing,
  barrierState,
  observeBarrier,
  openBarrier,
} from "../core/recipes/barrier.ts";
export { Rendezvous, enterRendezvous, leaveRendezvous, queueForRendezvous } from "./acts/rendezvous.ts";
export { type RendezvousTicket, rendezvousMembers } from "../core/recipes/rendezvous.ts";
export { campaign, queueForElection, releaseCandidature, resumeCampaign, runAsLeader, transferElection } from "./acts/election.ts";
export {
  type Candidate,
  type Candidature,
  type ElectionState,
  Leadership,
  type Observation,
  campaignUnder,
  electionState,
  observeElection,
  observeUnder,
} from "../core/recipes/election.ts";
export { type Block, Sequence, addToCounter, reserve, setCounter } from "./acts/counter.ts";
export { type AddOptions, type Count, deleteCounter, readCounter } from "../core/recipes/counter.ts";
export { checkFence } from "./acts/fence.ts";
export type { FenceCheck } from "../core/recipes/fence.ts";
export { directTask } from "./acts/task.ts";
export {
  type Progress,
  type TaskState,
  type WorkerState,
  deleteTask,
  forgetWorker,
  reportProgress,
  taskChange,
  taskState,
} from "../core/recipes/task.ts";
export { publish, readEvents } from "./acts/topic.ts";
export {
  type Retention,
  type TopicEvent,
  type TopicStep,
  readRetention,
  setRetention,
  type Page,
  subscribe,
  type Cursor,
  readCursor,
  moveCursor,
  deleteCursor,
} from "../core/recipes/topic.ts";
export { type Rule } from "../core/recipes/gcra.ts";
export { takeFromLimit } from "./acts/limit.ts";
export { type TakeOptions, type Taken, limitRule, resetLimit, setLimit } from "../core/recipes/limit.ts";
export * from "./acts/limiter.ts";
export { acknowledge, enqueue, extendMessage, rejectMessage, takeMessages } from "./acts/queue.ts";
export type { EnqueueOptions } from "../core/recipes/queue.ts";
export { type RejectOptions, acknowledgedBy } from "../core/recipes/queue-flight.ts";
export { type QueueSettings, setQueue } from "../core/recipes/queue-settings.ts";
export * from "./acts/queue-consume.ts";
export { Delivery } from "./acts/queue-delivery.ts";
export { purgeDead, queueState, readGate, redriveDead, removeGate, setGate } from "./acts/queue-upkeep.ts";
export {
  type Flying,
  type Peeked,
  type QueueState,
  type RedriveOptions,
  messagesInFlight,
  peekMessages,
} from "../core/recipes/queue-state.ts";
export { type Message, type TakeMessagesOptions, type TakenMessages, untilWorthIt } from "../core/recipes/queue-take.ts";
export type { Gate } from "../core/recipes/queue-gate.ts";
export {
  type Instance,
  type PickInstanceOptions,
  type ServiceChange,
  type ServiceFilter,
  type ServiceInfo,
  type ServiceList,
  type ServiceStatus,
  type ServiceStep,
  listServices,
  watchServices,
} from "../core/recipes/services.ts";
export { ServiceRegistration, registerService } from "./acts/services.ts";
export type { ServiceCheck, Verdict } from "../core/recipes/service-check.ts";
export {
  type GroupChange,
  type Member,
  type View,
  type ViewStep,
  type WatchGroupOptions,
  assign,
  readGroup,
  watchGroup,
  whenEmpty,
  whenGone,
  whenGroup,
  whenSize,
} from "../core/recipes/groups.ts";
export { type JoinOptions, Membership } from "./acts/membership.ts";
export type { RegistrationOptions } from "./acts/registration.ts";
export {
  type ConfigChange,
  type ConfigEntry,
  type ConfigSnapshot,
  type ConfigStep,
  NearConfig,
  type PublishOptions,
  type SchemaCheck,
  newestConfig,
  readConfig,
  setConfigSchema,
  subscribeConfig,
} from "../core/recipes/config.ts";
export { acknowledgeConfig, publishConfig, rollBackConfig } from "./acts/config.ts";
export { type Rollout, configRollout, whenRolledOut } from "../core/recipes/rollout.ts";
export { type Candidate as PickCandidate, type PickOptions, Picker, type Strategy } from "../core/recipes/picker.ts";
export {
  type NodeStatus,
  type PickNodeOptions,
  type Picked,
  Pool,
  type PoolNode,
  type PoolState,
  readPool,
  watchPool,
} from "../core/recipes/pools.ts";
export { PoolMember } from "./acts/pool-member.ts";
export { instanceUrl, pickInstance, pickNode } from "./acts/pick.ts";
export * from "../core/recipes/schedule.ts";
export { putSchedule, runSchedule } from "./acts/schedule.ts";

/**
 * The entry `quorate/client`. Each recipe is a function that takes the client as its first argument, so that bundlers can leave out those
 * that are not used. `quorate/client/all` has the recipes as methods.
 * @module
 */
export { Client, connect, type ConnectOptions } from "./connect.ts";
export { fromEnv } from "./env.ts";
export { type ShardCallOptions, type Shards, type ShardsOptions, connectShards, shardOf } from "./shards.ts";
export type { Platform } from "./host.ts";
export type { Fetch, RetryOptions, Token } from "./transport/http-store.ts";
export type { ClientStore, TxnOptions } from "./wire/wire.ts";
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
} from "./keys/keys.ts";
export { type CacheStorage, NearCache, type NearCacheOptions, type SavedCache } from "./keys/near-cache.ts";
export { type Outcome, isUnknown, outcomeOf } from "./outcome.ts";
export {
  type Data,
  type Guard,
  Txn,
  TxnBranch,
  type TxnDone,
  type TxnFound,
  type TxnMessageOptions,
  type TxnPutOptions,
  type TxnQueue,
  type TxnStep,
  type TypedKey,
} from "./keys/txn.ts";
export { isUnavailable } from "../core/recipes/retry.ts";
export { type Logger, setLogger } from "./log.ts";
export { type AllowedRequest, type PresignOptions, type Restriction, attenuate, presign, readToken, revokeToken } from "./tokens/tokens.ts";
export {
  type ConsumeOptionsOf,
  type DrainOptions,
  type NackOptions,
  type PutMessageOptions,
  type ListedMessage,
  Queue,
  QueueMessage,
  type QueueOptions,
  type TakeOptionsOf,
} from "./queues/queue.ts";
export { type SubscribeOptions, Topic, type TopicMessage, type TopicPage } from "./queues/topic.ts";
export {
  type ChangeOptions,
  Config,
  type ConfigChanges,
  type ConfigOptions,
  type ConfigPublishOptions,
  type ConfigUpdate,
  type ConfigValue,
  type ConfigView,
} from "./config/config.ts";
export { TypedConfig, type TypedConfigChanges, type TypedConfigUpdate } from "./config/typed-config.ts";
export type { TypedConfigView, TypedNearConfig } from "./config/typed-near-config.ts";
export { type Codec, type StandardSchema, type SyncCodec, bytes, json, text } from "./keys/values.ts";

export { type ErrorCode, QuorateError, isQuorateError } from "../core/errors.ts";
export type { ErrorReason } from "../core/error-reasons.ts";
export type { CallOptions, Host, OnceOptions, ReadOptions, RecipeContext, Store } from "../core/recipes/client-port.ts";
export type { Duration } from "../core/recipes/durations.ts";

export { Session, type SessionJson, type SessionOptions } from "../core/recipes/session/session.ts";
export { Hold, type HoldJson } from "../core/recipes/session/hold.ts";
export { resumeHold } from "./session/hold.ts";
export type { AcquireOptions, WaitOptions } from "../core/recipes/locks/acquisition.ts";
export type { LockWork } from "./locks/lock-overloads.ts";
export { acquireLock, breakLock, queueForLock, releaseLock, resumeLock, tryLock, withLock } from "./locks/lock.ts";
export {
  type LockEntry,
  type LockOptions,
  type LockState,
  type LockTicket,
  acquireLockUnder,
  lockState,
} from "../core/recipes/locks/lock.ts";
export { LockHold, LockTxn } from "./locks/lock-hold.ts";
export type { LockRead, LockReadOptions, LockValues } from "./locks/lock-reads.ts";
export { acquireLocks } from "./locks/locks.ts";
export { Holds } from "../core/recipes/locks/locks.ts";
export { acquireRead, acquireWrite, downgradeRw, queueForRw, releaseRw, resumeRw, resumeWrite } from "./locks/rwlock.ts";
export {
  ReadHold,
  type RwEntry,
  type RwMode,
  type RwOptions,
  type RwState,
  type RwTicket,
  WriteHold,
  rwState,
} from "../core/recipes/locks/rwlock.ts";
export { acquirePermits, queueForPermits, releasePermits, resumePermits, tryPermits } from "./locks/semaphore.ts";
export {
  type SemaphoreEntry,
  type SemaphoreOptions,
  type SemaphoreState,
  type SemaphoreTicket,
  semaphoreState,
  setSemaphoreLimit,
} from "../core/recipes/locks/semaphore.ts";
export { closeBarrier, waitAtBarrier } from "./locks/barrier.ts";
export {
  type BarrierState,
  type BarrierWait,
  type CloseOptions,
  type Closing,
  barrierState,
  observeBarrier,
  openBarrier,
} from "../core/recipes/locks/barrier.ts";
export { Rendezvous, enterRendezvous, leaveRendezvous, queueForRendezvous } from "./locks/rendezvous.ts";
export { type RendezvousTicket, rendezvousMembers } from "../core/recipes/locks/rendezvous.ts";
export {
  campaign,
  queueForElection,
  releaseCandidature,
  resumeCampaign,
  runAsLeader,
  transferElection,
} from "./locks/election-operations.ts";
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
} from "../core/recipes/locks/election.ts";
export { type Block, Sequence, addToCounter, reserve, setCounter } from "./counters/counter.ts";
export { type AddOptions, type Count, deleteCounter, readCounter } from "../core/recipes/counters/counter.ts";
export { checkFence } from "./locks/fence.ts";
export type { FenceCheck } from "../core/recipes/locks/fence.ts";
export { directTask } from "./queues/task-operations.ts";
export {
  type Progress,
  type TaskState,
  type WorkerState,
  deleteTask,
  forgetWorker,
  reportProgress,
  taskChange,
  taskState,
} from "../core/recipes/queues/task.ts";
export { publish, readEvents } from "./queues/topic-operations.ts";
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
} from "../core/recipes/queues/topic.ts";
export { type Rule } from "../core/recipes/counters/gcra.ts";
export { takeFromLimit } from "./counters/limit.ts";
export { type TakeOptions, type Taken, limitRule, resetLimit, setLimit } from "../core/recipes/counters/limit.ts";
export { limitState } from "./counters/limit-subject.ts";
export type { LimitState, LimitStateOptions } from "../core/recipes/counters/limit-subject.ts";
export * from "./counters/limiter.ts";
export { deleteLimit, deleteQueue, deleteSemaphore, deleteTopic } from "./operations/deletion.ts";
export type { DeleteSemaphoreOptions } from "../core/recipes/deletion.ts";
export { acknowledge, enqueue, extendMessage, rejectMessage, takeMessages } from "./queues/queue-operations.ts";
export type { EnqueueOptions } from "../core/recipes/queues/queue.ts";
export { type RejectOptions, acknowledgedBy } from "../core/recipes/queues/queue-flight.ts";
export { type QueueChanges, type QueueSettings, setQueue } from "../core/recipes/queues/queue-settings.ts";
export { type ConsumeOptions, consumeMessages } from "./queues/queue-consume.ts";
export type { ListDeadOptions, ListMessagesOptions } from "./queues/queue-messages.ts";
export type { Drained } from "./queues/queue-drain.ts";
export { Delivery } from "./queues/queue-delivery.ts";
export { purgeDead, queueState, readGate, redriveDead, removeGate, setGate } from "./queues/queue-admin.ts";
export {
  type InFlightMessage,
  type Peeked,
  type DelayedMessage,
  type QueueState,
  type RedriveOptions,
  messagesInFlight,
  peekMessages,
} from "../core/recipes/queues/queue-state.ts";
export { type Message, type TakeMessagesOptions, type TakenMessages, waitForMessages } from "../core/recipes/queues/queue-take.ts";
export type { Gate } from "../core/recipes/queues/queue-gate.ts";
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
} from "../core/recipes/registry/services.ts";
export type { GatewayOptions } from "./registry/gateway/headers.ts";
export { type ServiceFetchOptions, serviceFetch } from "./registry/service-fetch.ts";
export { ServiceRegistration, registerService } from "./registry/services.ts";
export {
  type AnnounceOptions,
  type AnnouncedService,
  type Announcement,
  announceService,
  withdrawService,
} from "./registry/announcement.ts";
export { type RequireServiceOptions, requireService, retireService, stopRequiringService } from "./registry/service-statements.ts";
export type { ServiceCheck, Verdict } from "../core/recipes/registry/service-check.ts";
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
} from "../core/recipes/registry/groups.ts";
export { type JoinOptions, Membership } from "./registry/membership.ts";
export type { StaleOptions } from "../core/recipes/watch-supervisor.ts";
export type { RegistrationOptions } from "./registry/registration.ts";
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
} from "../core/recipes/config/config.ts";
export { acknowledgeConfig, publishConfig, rollBackConfig } from "./config/config-operations.ts";
export { type Rollout, configRollout, whenRolledOut } from "../core/recipes/config/rollout.ts";
export { type Candidate as PickCandidate, type PickOptions, Picker, type Strategy } from "../core/recipes/registry/picker.ts";
export {
  type NodeStatus,
  type PickNodeOptions,
  type Picked,
  Pool,
  type PoolNode,
  type PoolState,
  readPool,
  watchPool,
} from "../core/recipes/registry/pools.ts";
export { PoolMember } from "./registry/pool-member.ts";
export { instanceUrl, pickInstance, pickNode } from "./registry/pick.ts";
export {
  type FireOptions,
  type NextTick,
  type RunScheduleOptions,
  type Schedule,
  type ScheduleState,
  type ScheduleToken,
  checkSchedule,
  deleteSchedule,
  fireSchedules,
  readSchedule,
  scheduleKey,
  stateIn,
} from "../core/recipes/queues/schedule.ts";
export { listSchedules } from "./operations/listings.ts";
export {
  type ScheduleRun,
  type ScheduleStatus,
  listScheduleStatuses,
  pauseSchedule,
  putSchedule,
  resumeSchedule,
  runSchedule,
  scheduleStatus,
} from "./queues/schedule.ts";
export {
  type DeclaredTarget,
  type RotateOptions,
  type Target,
  type TargetAttempt,
  type TargetSettings,
  type TargetState,
  cancelMessage,
  getTarget,
  listTargets,
  pauseTarget,
  removeTarget,
  resumeTarget,
  rotateSecret,
  setTarget,
  targetAttempts,
  targetSecret,
} from "./push/target.ts";
export {
  type DeclaredSubscription,
  type Subscription,
  type SubscriptionSpec,
  deleteSubscription,
  getSubscription,
  listSubscriptions,
  setSubscription,
} from "./push/subscription.ts";
export { type TextSubscriptionEvent, textEvents } from "./keys/text-events.ts";
export type * from "../core/recipes/push/subscription-events.ts";
export { type PushedMessage, type VerifyOptions, verifyDelivery } from "./push/verify-delivery.ts";

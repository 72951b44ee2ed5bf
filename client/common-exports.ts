/** What both `quorate-client` and `quorate-client/tiny` export: classes, types, codecs, errors, and functions that take no client. */
export { Client, type ConnectOptions } from "./connect.ts";
export { type ShardCallOptions, type Shards, type ShardsOptions, shardOf } from "./shards.ts";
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
  type TxnTopic,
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
export type { ConfigPublication } from "./config/config-operations.ts";
export type { Publisher } from "../core/recipes/config/publications.ts";
export { TypedConfig, type TypedConfigChanges, type TypedConfigUpdate } from "./config/typed-config.ts";
export type { TypedConfigView, TypedNearConfig } from "./config/typed-near-config.ts";
export { type Codec, type StandardSchema, type SyncCodec, bytes, json, text } from "./keys/values.ts";

export { type ErrorCode, QuorateError, isQuorateError } from "../core/errors.ts";
export type { ErrorReason } from "../core/error-reasons.ts";
export type { CallOptions, Host, OnceOptions, ReadOptions, RecipeContext, Store } from "../core/recipes/client-port.ts";
export type { Duration } from "../core/recipes/durations.ts";

export { Session, type SessionJson, type SessionOptions } from "../core/recipes/session/session.ts";
export { Hold, type HoldJson } from "../core/recipes/session/hold.ts";
export type { AcquireOptions, WaitOptions } from "../core/recipes/locks/acquisition.ts";
export type { LockWork } from "./locks/lock-overloads.ts";
export type { LockEntry, LockOptions, LockState, LockTicket } from "../core/recipes/locks/lock.ts";
export { LockHold, LockTxn } from "./locks/lock-hold.ts";
export type { LockRead, LockReadOptions, LockValues } from "./locks/lock-reads.ts";
export { Holds } from "../core/recipes/locks/locks.ts";
export {
  ReadHold,
  type RwEntry,
  type RwMode,
  type RwOptions,
  type RwState,
  type RwTicket,
  WriteHold,
} from "../core/recipes/locks/rwlock.ts";
export type { SemaphoreEntry, SemaphoreOptions, SemaphoreState, SemaphoreTicket } from "../core/recipes/locks/semaphore.ts";
export type { BarrierState, BarrierWait, CloseOptions, Closing } from "../core/recipes/locks/barrier.ts";
export { Rendezvous } from "./locks/rendezvous.ts";
export type { RendezvousTicket } from "../core/recipes/locks/rendezvous.ts";
export { type Candidate, type Candidature, type ElectionState, Leadership, type Observation } from "../core/recipes/locks/election.ts";
export { type AddOptions, Sequence } from "./counters/counter.ts";
export type { Count } from "../core/recipes/counters/counter.ts";
export type { FenceCheck } from "../core/recipes/locks/fence.ts";
export type { Progress, TaskState, WorkerState } from "../core/recipes/queues/task.ts";
export type { Retention } from "../core/recipes/queues/topic.ts";
export type { Rule } from "../core/recipes/counters/rule.ts";
export type { LimitState, LimitStateOptions, TakeOptions, Taken } from "./counters/limit.ts";
export * from "./counters/limiter.ts";
export type { DeleteSemaphoreOptions } from "../core/recipes/deletion.ts";
export type { EnqueueOptions } from "../core/recipes/queues/queue.ts";
export type { RejectOptions } from "../core/recipes/queues/queue-flight.ts";
export type { QueueChanges, QueueSettings } from "../core/recipes/queues/queue-settings.ts";
export type { FindMessagesOptions, ListDeadOptions, ListMessagesOptions } from "./queues/queue-messages.ts";
export type { Drained } from "./queues/queue-drain.ts";
export type { AbsentMessage, DelayedMessage, MessageStatus, MessageWait } from "../core/recipes/queues/queue-status.ts";
export type { QueueState, RedriveOptions } from "../core/recipes/queues/queue-state.ts";
export type { Gate, QueueHold } from "../core/recipes/queues/queue-gate.ts";
export type {
  Instance,
  PickInstanceOptions,
  ServiceChange,
  ServiceFilter,
  ServiceInfo,
  ServiceList,
  ServiceStatus,
  ServiceStep,
} from "../core/recipes/registry/services.ts";
export type { GatewayOptions } from "./registry/gateway/headers.ts";
export type { ServiceFetchOptions } from "./registry/service-fetch.ts";
export { ServiceRegistration } from "./registry/services.ts";
export type { AnnounceOptions, AnnouncedService, Announcement } from "./registry/announcement.ts";
export type { RequireServiceOptions } from "./registry/service-statements.ts";
export type { ServiceCheck, Verdict } from "../core/recipes/registry/service-check.ts";
export {
  type GroupChange,
  type Member,
  type View,
  type ViewStep,
  type WatchGroupOptions,
  assign,
} from "../core/recipes/registry/groups.ts";
export { type JoinOptions, Membership } from "./registry/membership.ts";
export type { StaleOptions } from "../core/recipes/watch-supervisor.ts";
export type { RegistrationOptions } from "./registry/registration.ts";
export type { ConfigEntry, ConfigSnapshot, PublishOptions, SchemaCheck } from "../core/recipes/config/config.ts";
export { type ConfigStep, NearConfig } from "../core/recipes/config/config-changes.ts";
export type { Rollout } from "../core/recipes/config/rollout.ts";
export type { PickOptions, Strategy } from "../core/recipes/registry/picker.ts";
export { type NodeStatus, type PickNodeOptions, type Picked, Pool, type PoolNode } from "../core/recipes/registry/pools.ts";
export { PoolMember } from "./registry/pool-member.ts";
export { instanceUrl } from "./registry/pick.ts";
export type { RunScheduleOptions, Schedule, ScheduleState, ScheduleToken } from "../core/recipes/queues/schedule.ts";
export type { ScheduleRun, ScheduleStatus } from "./queues/schedule.ts";
export type { DeclaredTarget, RotateOptions, Target, TargetAttempt, TargetSettings, TargetState } from "./push/target.ts";
export type { DeclaredSubscription, Subscription, SubscriptionSpec } from "./push/subscription.ts";
export { type TextSubscriptionEvent, textEvents } from "./keys/text-events.ts";
export type * from "../core/recipes/push/subscription-events.ts";
export { type PushedMessage, type VerifyOptions, verifyDelivery } from "./push/verify-delivery.ts";

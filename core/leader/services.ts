/** What the runners, and the readers of their state, depend on. `V1Services` implements it. */
import type { Hmac } from "../bytes/hmac.ts";
import type { Host } from "../recipes/client-port.ts";
import type { Outbound } from "../recipes/push/outbound-port.ts";
import type { NextTick } from "../recipes/queues/schedule.ts";
import type { Prober } from "../recipes/registry/service-check.ts";
import type { Member } from "../replica/member.ts";
import type { MemberStoreOptions } from "../local-store/member-store.ts";

/** A job that was denied permission. */
export interface JobRefusal {
  readonly job: "schedule" | "check" | "target";
  /** Name of the schedule, or of the queue of a target. */
  readonly subject?: string | undefined;
  /** The user it would have run as. */
  readonly user?: string | undefined;
  readonly error: Error;
}

export interface LeaderServices extends MemberStoreOptions {
  readonly member: Member;
  /** Name of the namespace. Absent for the default store. */
  readonly namespace?: string | undefined;
  /** Maximum size of a request body; for transactions, of its decoded content. */
  readonly maxRequestBytes: number;
  /** Milliseconds since 1970. */
  readonly wallMs: () => number;
  readonly monotonicMs: () => number;
  /** Calls `callback` once after `ms`, without keeping the process alive. @returns a function that cancels the timer */
  readonly after: (ms: number, callback: () => void) => () => void;
  /** Logs a problem that needs the operator's attention. */
  readonly onWarning?: ((message: string, details: Record<string, unknown>) => void) | undefined;
  /** Called if a job is denied permission. */
  readonly onJobRefused?: ((refusal: JobRefusal) => void) | undefined;
  /** Computes the next time of a schedule. */
  readonly nextTick: NextTick;
  /** Runs health checks of services. Without it, services cannot have health checks. */
  readonly prober?: Prober | undefined;
  /** Sends the messages of queues to their targets. Without it, queues cannot have targets. */
  readonly outbound?: Outbound | undefined;
  /** Signs those messages. Default: Web Crypto. */
  readonly hmac?: Hmac | undefined;
  /** Clock and random numbers for recipes on this member. */
  readonly host: Host;
  /** Called for an unexpected error. */
  readonly onInternalError: (error: unknown) => void;
  /** The services of all namespaces. Only the default store of a cluster has it. */
  readonly namespaceServices?: (() => readonly LeaderServices[]) | undefined;
}

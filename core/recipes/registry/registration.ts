/**
 * Registration in a registry (registry.ts) as one operation: opens or resumes a session, and puts the entry. The caller chooses the lease
 * ID, so it is idempotent. client/registry/registration.ts uses it to keep a registration alive.
 */
import type { LeaseId } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { isReason } from "../../errors.ts";
import { groupPrefix } from "./groups.ts";
import { poolPrefix } from "./pools.ts";
import { type RegisterEntryOptions, type RegisteredEntry, registerEntry } from "./register-entry.ts";
import { type RegistryTarget, deregister, readEntryKey } from "./entry-operations.ts";
import type { Value } from "./registry.ts";
import { keepVerdict } from "./service-check.ts";
import { servicePrefix } from "./services.ts";
import { Session, type SessionOptions } from "../session/session.ts";
import { maintenanceFlag } from "./maintenance.ts";

export type RegistryKind = "services" | "groups" | "pools";

/** Where an instance is stored, and what a registration keeps. */
export function serviceTarget(name: string, id: string): Omit<RegistryTarget, "secret"> {
  return { prefix: servicePrefix(name), id, merge: keepVerdict, flag: maintenanceFlag({ name, id }) };
}

const TARGETS: Readonly<Record<RegistryKind, (name: string, id: string) => Omit<RegistryTarget, "id" | "secret">>> = {
  services: serviceTarget,
  groups: (name: string) => ({ prefix: groupPrefix(name), newIncarnation: true }),
  pools: (name: string) => ({ prefix: poolPrefix(name) }),
};

export const REGISTRY_KINDS = Object.keys(TARGETS) as [RegistryKind, ...RegistryKind[]];

/** Identifies an entry in the registry of a service, a group or a pool. */
export interface RegistryEntryId {
  kind: RegistryKind;
  name: string;
  id: string;
}

export interface RegisterOptions extends SessionOptions {
  /** An open session to continue with; `ttl` and `id` are then ignored. Default: a new one. */
  readonly session?: Session | undefined;
  /**
   * Lease of the registration before this one. An entry that is neither on this nor on the new lease belongs to a program that has registered
   * later. Default: there was none.
   */
  readonly former?: LeaseId | undefined;
  /** Whether to replace an entry whose owner has given no secret. */
  readonly replaces?: boolean | undefined;
}

export interface Registered {
  readonly session: Session;
  readonly entry: Pick<RegisteredEntry, "incarnation" | "revision" | "asOf">;
}

/** @internal */
export interface MemberRegistration
  extends
    Pick<RegisterOptions, "former" | "replaces" | "ttl">,
    Pick<RegistryTarget, "owner">,
    Pick<RegisterEntryOptions, "isOwnLease" | "noteOf"> {
  readonly lease: LeaseId;
}

/** Creates or updates an entry. @throws QuorateError `conflict` if the ID belongs to another client; `sessionLost`, `badField` */
export async function register(
  context: RecipeContext,
  { kind, name, id, secret }: RegistryEntryId & { readonly secret: string },
  value: Value,
  options: RegisterOptions,
): Promise<Registered> {
  const { former, replaces = false } = options;
  const target = { ...TARGETS[kind](name, id), id, secret };
  const session = options.session ?? (await Session.open(context, options));
  try {
    const onlyOn = former === undefined ? {} : { onlyOn: [session.id, former] };
    return { session, entry: await registerEntry(context, target, value, session, { replaces, ...onlyOn }) };
  } catch (error) {
    if (options.session === undefined) await abandon(session, error);
    throw error;
  }
}

/** @internal Like `register`, on a member, where it is one log entry. The session is left to the client. */
export async function registerOnMember(
  context: RecipeContext,
  { kind, name, id, secret }: RegistryEntryId & { readonly secret: string },
  value: Value,
  { owner, former, replaces = false, ttl, lease, ...more }: MemberRegistration,
): Promise<RegisteredEntry> {
  const target = { ...TARGETS[kind](name, id), id, secret, owner };
  const session = Session.deferred(context, { id: lease, ttl });
  try {
    const seen = await readEntryKey(context, target);
    const isOpen = seen.kv?.lease === lease;
    if (isOpen) await session.grant();
    const onlyOn = former === undefined ? {} : { onlyOn: [lease, former] };
    const entry = await registerEntry(context, target, value, isOpen ? lease : session, { replaces, seen, ...onlyOn, ...more });
    if (session.isDeferred !== false) await session.grant(); // a concurrent attempt has written the entry
    session.detach();
    return entry;
  } catch (error) {
    await abandon(session, error);
    throw error;
  }
}

/** A conflict should not leave a lease behind. After other errors, a retry may reuse the lease. */
async function abandon(session: Session, error: unknown): Promise<void> {
  session.detach();
  if (isReason(error, "conflict")) await session.end();
}

/** Removes an entry if it is on this lease, records a graceful leave, and revokes the lease. */
export async function unregister(
  context: RecipeContext,
  { kind, name, id }: RegistryEntryId,
  lease: LeaseId,
  options: CallOptions = {},
): Promise<void> {
  await deregister(context, { ...TARGETS[kind](name, id), id }, lease, options);
}

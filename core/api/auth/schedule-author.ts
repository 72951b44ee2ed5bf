/**
 * Records who wrote a schedule. The cluster runs a schedule with its author's permissions, and any client that may write the key could
 * forge the author. So while authentication is on, the server sets the author on every write of a schedule, in every API. Only
 * administrators may name another user.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errPermissionDenied } from "../../errors.ts";
import { segmentOf } from "../../recipes/names.ts";
import { PRIORITY_DEFAULT, queueKey } from "../../recipes/queues/queue-keys.ts";
import { keysUnder } from "../../recipes/requests.ts";
import { objectIn } from "../../recipes/stored.ts";
import type { AuthView } from "../../store/auth/auth-store.ts";
import { touchCommand } from "../../store/auth/touched-keys.ts";
import type { CommandBody, KeyRange, Operation } from "../../store/command.ts";
import type { Scope } from "../../tokens/scope.ts";
import { isAdministrator } from "./before-proposing.ts";

const PREFIX = "/quorate/schedules/" as Bytes;
/** Keys of all schedules. */
export const SCHEDULES: KeyRange = keysUnder(PREFIX);

interface Permissions {
  readonly auth: AuthView;
  readonly scope: Scope | undefined;
}

/**
 * Returns the command with the author in each schedule that it writes.
 * @throws QuorateError permissionDenied for writes whose value cannot be changed, such as those of v2
 */
export function withAuthor<B extends CommandBody>(body: B, user: string, permissions: Permissions): B {
  switch (body.kind) {
    case "put":
      return body.key.startsWith(PREFIX) ? { ...body, value: signed(body.value, user, permissions) } : body;
    case "txn": {
      if (!writesSchedule(body.success) && !writesSchedule(body.failure)) return body;
      return { ...body, success: allSigned(body.success, user, permissions), failure: allSigned(body.failure, user, permissions) };
    }
    case "append":
    case "v2":
      if ((body.kind === "append" || body.method !== "delete") && !isAdministrator(permissions.auth, user)) refuseSchedules(body);
      return body;
    default:
      return body;
  }
}

function writesSchedule(operations: readonly Operation[]): boolean {
  return operations.some((one) => {
    if (one.op === "put") return one.key.startsWith(PREFIX);
    if (one.op === "append") return one.prefix.startsWith(PREFIX);
    return one.op === "txn" && (writesSchedule(one.success) || writesSchedule(one.failure));
  });
}

function allSigned(operations: readonly Operation[], user: string, permissions: Permissions): Operation[] {
  return operations.map((one): Operation => {
    if (one.op === "put" && one.key.startsWith(PREFIX)) return { ...one, value: signed(one.value, user, permissions) };
    if (one.op === "append" && one.prefix.startsWith(PREFIX) && !isAdministrator(permissions.auth, user)) throw errPermissionDenied();
    if (one.op !== "txn") return one;
    return { ...one, success: allSigned(one.success, user, permissions), failure: allSigned(one.failure, user, permissions) };
  });
}

function refuseSchedules(body: CommandBody): void {
  touchCommand(
    body,
    () => [],
    (need, { key }) => {
      if (need === "write" && key.startsWith(PREFIX)) throw errPermissionDenied();
    },
  );
}

/** The value of a schedule with its author. Anything but an object is returned as it is: it never runs. */
function signed(value: Bytes, user: string, { auth, scope }: Permissions): Bytes {
  const schedule = objectIn(value);
  if (schedule === undefined) return value;
  const { queue, by } = schedule;
  const authored = { ...schedule, by: typeof by === "string" && isAdministrator(auth, user) ? by : user };
  const mayPut = scope === undefined || (typeof queue === "string" && scope.permits("write", messagesOf(queue)));
  return utf8Encode(
    JSON.stringify(mayPut ? authored : { ...authored, problem: "the token with which it was written does not allow its queue" }),
  );
}

/** Keys of the messages that schedules put into a queue. */
export function messagesOf(queue: string): KeyRange {
  return keysUnder(queueKey(queue, `i/${PRIORITY_DEFAULT}/`));
}

/**
 * Whether a user may write a schedule but not its queue. If the author is unknown, that user could have written the schedule to get messages
 * into the queue.
 */
export function couldMisuse(auth: AuthView, name: string, queue: string): boolean {
  if (!auth.enabled) return false;
  const schedule = { key: (PREFIX + segmentOf(name)) as Bytes, end: EMPTY };
  return auth.userNames().some((user) => canWrite(auth, user, schedule) && !canWrite(auth, user, messagesOf(queue)));
}

function canWrite(auth: AuthView, user: string, range: KeyRange): boolean {
  try {
    auth.checkRange(user, "write", range);
    return true;
  } catch {
    return false;
  }
}

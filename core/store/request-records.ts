/**
 * Records of API requests that take several commands, kept in the session table. The member that gets a request claims its session, carries
 * it out, and records the reply, which a second delivery then gets: see core/api/v1/idempotency/repeated-requests.ts. A request that needs
 * only one transaction stores its record with that transaction instead (txn-extras.ts).
 *
 * Members may differ in which results they still have. What a command changes therefore depends only on whether its session exists.
 */
import { errNoSpace, errTooManyLeases } from "../errors.ts";
import { unreachable } from "../invariant.ts";
import type { RequestCommand, RequestRecord, RequestResult, CommandSession, Outcome } from "./command.ts";
import type { SessionTable } from "./state-storage-port.ts";

interface StorePosition {
  readonly revision: number;
  readonly clockMs: number;
}

/** Stores the record of a transaction that has just been committed. */
export function keepRecord({ session, text, replaces }: RequestRecord, sessions: SessionTable, { revision, clockMs }: StorePosition): void {
  if (replaces === true) sessions.delete(session.client);
  sessions.keep(session, { ok: true, revision, result: { op: "request", state: "finished", text } }, clockMs, true);
}

/**
 * Applies a command of the kind `request`.
 * @param state the revision and the clock of the store
 * @throws QuorateError keyReused, resultNotKept
 */
export function applyRequest(
  { action, text }: RequestCommand,
  session: CommandSession,
  sessions: SessionTable,
  { revision, clockMs }: StorePosition,
): Outcome {
  const outcomeIn = (state: RequestResult["state"]): Outcome => ({ ok: true, revision, result: { op: "request", state, text } });
  const keep = (outcome: Outcome): Outcome => {
    sessions.keep(session, outcome, clockMs, true);
    return outcome;
  };
  switch (action) {
    case "claim": {
      const earlier = sessions.repeated(session);
      if (earlier !== undefined) return earlier;
      keep(outcomeIn("running"));
      return outcomeIn("accepted");
    }
    case "record":
    case "release":
      sessions.delete(session.client);
      if (action === "record") keep(outcomeIn("finished"));
      return { ok: true, revision, result: { op: "done" } };
    case "refuse":
      return (
        sessions.repeated(session) ?? keep({ ok: false, revision, error: text === "tooManyLeases" ? errTooManyLeases() : errNoSpace() })
      );
    default:
      return unreachable(action);
  }
}

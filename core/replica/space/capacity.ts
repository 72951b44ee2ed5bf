/** Errors of a full store. The proposer raises them without a log entry, so they do not show whether an earlier attempt was executed. */
import { ascii } from "../../bytes/bytes.ts";
import { type QuorateError, isReason } from "../../errors.ts";
import type { RequestCommand } from "../../store/command.ts";

/** Whether a command was refused because the store has no capacity for more data or leases. */
export function isStoreFull(error: unknown): error is QuorateError {
  return isReason(error, "noSpace") || isReason(error, "tooManyLeases");
}

/** The command that makes such a refusal the outcome of a session, unless the session has one. */
export function refusalCommand({ reason }: QuorateError): RequestCommand {
  return { kind: "request", action: "refuse", text: ascii(reason) };
}

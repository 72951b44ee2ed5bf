/** Prints push targets. Only `quorate target secret` and `rotate` print a secret, so that declarations are safe in the logs of a deployment. */
import type { TargetAttempt, TargetSettings, TargetState } from "../../../../client/push/target.ts";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { inOneLine } from "../../../visible-text.ts";
import type { Shown } from "../../output/printer.ts";

/** A name and its value. One without a value is not printed. */
export type Fact = readonly [name: string, value: string | null | undefined];

/** Prints one fact per line. */
export function shownFacts(facts: readonly Fact[], json: unknown): Shown {
  const rows = facts.flatMap(([name, value]) => (value === undefined || value === null ? [] : [[name, value]]));
  return { simple: () => linesOf(rows, ": "), json: () => json, table: () => ({ heads: ["FIELD", "VALUE"], rows }) };
}

/** Prints one row per line. */
export function shownRows(heads: readonly string[], rows: readonly (readonly string[])[], json: unknown): Shown {
  return { simple: () => linesOf(rows, " "), json: () => json, table: () => ({ heads, rows }), isEmpty: rows.length === 0 };
}

/** Prints a sentence that may contain names. */
export const shownLine = (line: string, json: unknown): Shown => ({ simple: () => linesOf([[line]], ""), json: () => json });

const linesOf = (rows: readonly (readonly string[])[], separator: string): Bytes =>
  utf8Encode(rows.map((row) => `${inOneLine(row.join(separator))}\n`).join(""));

export function destinationOf({ url, service, binding, path = "" }: TargetSettings): string {
  return url ?? `${service === undefined ? `binding:${binding}` : `service:${service}`}${path}`;
}

export function stateOf({ paused, problem, failingSince }: TargetState): string {
  if (paused) return "paused";
  return problem === null ? "active" : failingSince === undefined ? "stopped" : "failing";
}

export function shownAttempts(attempts: readonly TargetAttempt[]): Shown {
  const rows = attempts.map(({ at, id, durationMs, status, outcome, error = `HTTP ${status}`, response }) => {
    const result = outcome === "delivered" && status === null ? "acknowledged by the handler" : error;
    return [new Date(at).toISOString(), id, `${durationMs}ms`, outcome, response === undefined ? result : `${result}: ${response}`];
  });
  const json = attempts.map(({ id, ...rest }) => ({ message: id, ...rest }));
  return shownRows(["TIME", "MESSAGE", "DURATION", "OUTCOME", "RESULT"], rows, json);
}

export function shownTarget(target: TargetState): Shown {
  const { problem, timeoutMs, concurrency, rate, backoff, contentType, lastError } = target;
  return shownFacts(
    [
      ["destination", destinationOf(target)],
      ["state", stateOf(target)],
      ["problem", problem],
      ["timeout", durationText(timeoutMs)],
      ["concurrency", String(concurrency)],
      ["rate", rate && `${rate.limit}/${durationText(rate.perMs)}`],
      ["backoff", `${durationText(backoff.minMs)} to ${durationText(backoff.maxMs)}`],
      ["maxAttempts", target.maxAttempts?.toString()],
      ["protocol", target.protocol],
      ["contentType", contentType],
      ["lastError", lastError && `${new Date(lastError.at).toISOString()}, message ${lastError.id}: ${lastError.error}`],
    ],
    targetJson(target),
  );
}

/** The ID of a message is called `message`, as in the output of `queue put`: the JSON format prints an `id` as a number. */
export function targetJson({ lastError, ...target }: TargetState): object {
  if (lastError === null) return { ...target, lastError };
  const { id, ...failure } = lastError;
  return { ...target, lastError: { ...failure, message: id } };
}

const UNITS = [
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1_000],
] as const;

/** A duration as the flags take it. */
export function durationText(ms: number): string {
  const [unit, size] = UNITS.find(([, one]) => ms >= one && ms % one === 0) ?? ["ms", 1];
  return `${ms / size}${unit}`;
}

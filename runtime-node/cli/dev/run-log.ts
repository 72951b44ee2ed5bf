/** Prints each run of a job. It watches the store's records of attempts, because polling their list would miss some. */
import { type AttemptRecord, attemptOut } from "../../../core/leader/push-log.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Decode } from "../../../core/bytes/utf8.ts";
import { failuresPrefix, messageErrorKey, queueOfSegment, successesPrefix } from "../../../core/recipes/push/target-keys.ts";
import { keysUnder } from "../../../core/recipes/requests.ts";
import { isCompacted } from "../../../core/recipes/retry.ts";
import { objectIn } from "../../../core/recipes/stored.ts";
import type { Cluster, StatusReply } from "../../connection/cluster.ts";

const RECIPE_KEYS = keysUnder("/quorate/" as Bytes);
const attemptsSchema = attemptOut.array();

/** Runs until the signal aborts. @param namespace needs an administrator, because the failures are secret */
export async function logRuns(namespace: Cluster, consoleUrl: string, log: (line: string) => void, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const { header } = await namespace.call<StatusReply>("maintenance/status", {}, { repeatable: true, signal });
    try {
      const request = { ...RECIPE_KEYS, startRevision: Number(header?.revision ?? 0) + 1, resumes: true, signal };
      for await (const { events } of namespace.store.watch(request)) {
        const written = events.filter(({ type }) => type !== "delete").map(({ kv }) => kv);
        for (const { key, value, modRevision } of written) {
          const queue = queueOfAttempts(key);
          if (queue === undefined) continue;
          for (const attempt of attemptsSchema.safeParse(objectIn(value)?.["attempts"]).data ?? []) {
            const error = written.find((kv) => kv.modRevision === modRevision && kv.key === messageErrorKey(queue, attempt.id));
            const failure = error === undefined ? attempt.error : utf8Decode(error.value);
            const hasFailed = attempt.outcome !== "delivered" || failure !== undefined;
            // The link is repeated, because `node --watch` and other development servers clear the terminal.
            log(formatRun(queue, attempt, failure) + (hasFailed ? `\nConsole: ${consoleUrl}` : ""));
          }
        }
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
    }
  }
}

function queueOfAttempts(key: Bytes): string | undefined {
  const queue = queueOfSegment(key.split("/")[3] ?? "");
  return queue && (key.startsWith(successesPrefix(queue)) || key.startsWith(failuresPrefix(queue))) ? queue : undefined;
}

function formatRun(queue: string, attempt: AttemptRecord, error = "unknown error"): string {
  const { outcome, durationMs, deliveries, response } = attempt;
  if (outcome === "delivered" && attempt.error === undefined) return `${queue} done in ${durationMs} ms`;
  if (outcome === "delivered") return `${queue} failed in ${durationMs} ms (after its commit, so it is not retried): ${response ?? error}`;
  return `${queue} failed in ${durationMs} ms (attempt ${deliveries}, ${outcome === "dead" ? "now a dead letter" : "will be retried"}): ${error}`;
}

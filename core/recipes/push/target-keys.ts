/**
 * The keys of a queue's push target.
 *
 *     /quorate/queues/<name>/target          the settings, the author, `nonce` and `problem`
 *     /quorate/queues/<name>/target-paused   exists while it is paused
 *     /quorate/queues/<name>/target-rotated  empty; written with each rotation of the secret
 *     /quorate/queues/<name>/target-error    the last failed attempt
 *     /quorate/queues/<name>/target-rate     the recent starts of attempts, if it has a rate
 *     /quorate/queues/<name>/target-health   exists while it fails or is throttled
 *     /quorate/queues/<name>/pushed/<slot>   recent successful attempts
 *     /quorate/push-failures/<name>/<slot>   recent failed attempts, with their responses; no verb includes them
 *     /quorate/push-failures/<name>:<id>     the last error of a message, as text
 *     /quorate/targets/<name>                the signing secrets, the headers, and the query of the address
 *
 * The secrets are outside of the queue's prefix, so that permission to use the queue does not include them. Their keys also serve as the
 * list of all targets. Deleting a queue leaves that key behind: it then has no meaning, and the dispatcher removes it.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { KeyRange } from "../../store/command.ts";
import { segmentOf } from "../names.ts";
import { queueKey } from "../queues/queue-keys.ts";
import { keysUnder } from "../requests.ts";

export const QUEUES_PREFIX = "/quorate/queues/" as Bytes;
const SECRETS_PREFIX = "/quorate/targets/" as Bytes;
/** One key for each target. */
export const SECRETS: KeyRange = keysUnder(SECRETS_PREFIX);
/** The failed attempts of all targets. */
export const FAILURES: KeyRange = keysUnder("/quorate/push-failures/" as Bytes);

export const targetKey = (queue: string): Bytes => queueKey(queue, "target");
export const pausedKey = (queue: string): Bytes => queueKey(queue, "target-paused");
export const rotatedKey = (queue: string): Bytes => queueKey(queue, "target-rotated");
export const errorKey = (queue: string): Bytes => queueKey(queue, "target-error");
export const rateKey = (queue: string): Bytes => queueKey(queue, "target-rate");
export const healthKey = (queue: string): Bytes => queueKey(queue, "target-health");
export const successesPrefix = (queue: string): Bytes => queueKey(queue, "pushed/");
export const failuresPrefix = (queue: string): Bytes => `${FAILURES.key}${segmentOf(queue)}/` as Bytes;
export const secretsKey = (queue: string): Bytes => (SECRETS_PREFIX + segmentOf(queue)) as Bytes;

/** The key of a message's last error. */
export const messageErrorKey = (queue: string, id: string): Bytes => `${FAILURES.key}${segmentOf(queue)}:${utf8Encode(id)}` as Bytes;
/** The last errors of a queue's messages. */
export const messageErrors = (queue: string): KeyRange => keysUnder(messageErrorKey(queue, ""));

/** All keys of a target, except for its secrets and attempts. */
export const targetKeys = (queue: string): KeyRange => keysUnder(targetKey(queue));

/** Whether a key may hold the settings of a target. */
export const isTargetKey = (key: string): boolean => key.startsWith(QUEUES_PREFIX) && key.endsWith("/target");

/** The queue that a segment of a key names; undefined if no name has this encoding. */
export function queueOfSegment(segment: string): string | undefined {
  try {
    const name = decodeURIComponent(segment);
    return segmentOf(name) === segment ? name : undefined;
  } catch {
    return undefined;
  }
}

/** @param key in `SECRETS` */
export const queueOfSecrets = (key: Bytes): string | undefined => queueOfSegment(key.slice(SECRETS_PREFIX.length));

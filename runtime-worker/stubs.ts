/**
 * Requests to Durable Objects, by the rules of https://developers.cloudflare.com/durable-objects/best-practices/error-handling/: a stub is
 * not used again after an error, only reads are retried, and an overloaded object gets no retry.
 */
import type { Settings } from "./settings.ts";

/** Attempts for a read. The platform has already retried requests that did not arrive. */
const READ_ATTEMPTS = 3;
/** Mean delay before the first retry. It doubles for each further one. */
const BACKOFF_MS = 50;
/** Cached for all requests of an isolate. If there are too many names, the cache is cleared. */
const idsBy = new WeakMap<DurableObjectNamespace, Map<string, DurableObjectId>>();
const IDS_MAX = 10_000;

/** What the platform adds to the errors of a stub. */
interface StubError {
  readonly retryable?: boolean;
  readonly overloaded?: boolean;
}

/** Whether a request failed because its object has too much work. */
export const isOverloaded = (error: unknown): boolean => (error as StubError | undefined)?.overloaded === true;

/** Whether a request changes nothing. @param path relative to the store; the v3 API reads keys with POST */
export function isRead({ method }: Request, path = ""): boolean {
  return method === "GET" || method === "HEAD" || method === "OPTIONS" || /^\/v3(beta)?\/kv\/range$/.test(path);
}

/** An object, and the settings that say where it is. */
export interface ObjectAddress {
  readonly binding: DurableObjectNamespace;
  readonly name: string;
  readonly settings: Pick<Settings, "jurisdiction" | "locationHint">;
}

/** Sends a request to an object. @param mayRetry whether it is safe to repeat @throws the error of the last attempt */
export async function fetchObject(address: ObjectAddress, request: Request, mayRetry = isRead(request)): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    const isLast = !mayRetry || attempt === READ_ATTEMPTS;
    try {
      return await stubOf(address).fetch(isLast || request.body === null ? request : request.clone());
    } catch (error) {
      if (isLast || isOverloaded(error) || (error as StubError | undefined)?.retryable !== true || request.signal.aborted) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, BACKOFF_MS * 2 ** (attempt - 1) * (0.5 + Math.random())));
  }
}

function stubOf({ binding, name, settings: { jurisdiction, locationHint } }: ObjectAddress): DurableObjectStub {
  const objects = jurisdiction === null ? binding : binding.jurisdiction(jurisdiction);
  let ids = idsBy.get(binding);
  if (ids === undefined || ids.size >= IDS_MAX) idsBy.set(binding, (ids = new Map()));
  const key = `${jurisdiction}/${name}`;
  let id = ids.get(key);
  if (id === undefined) ids.set(key, (id = objects.idFromName(name)));
  return objects.get(id, locationHint === null ? {} : { locationHint });
}

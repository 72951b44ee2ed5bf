/** Polling while a component is shown, with one request at a time. */
import { useEffect, useRef, useState } from "preact/hooks";
import { token } from "../state.ts";

export interface Polled<T> {
  /** undefined until there is a result for the current key. */
  readonly value?: T;
  /** The last result, which may be for an earlier key. */
  readonly last?: T;
  /** Error of the last request. `value` is then from an earlier one. */
  readonly error?: unknown;
}

/** Delay before a retry, also for values that are otherwise requested only once. */
const RETRY_MS = 2_000;

/**
 * Calls `request` repeatedly and returns the latest result.
 * @param key when it changes, the current request is aborted and a new one sent
 * @param everyMs pause between a response and the next request. Infinity: no further request
 * @param changes when it changes, a new request follows the current one. The current one is not aborted: otherwise, frequent changes could
 * keep the page from ever getting a result
 */
export function usePoll<T>(
  request: (signal: AbortSignal) => Promise<T>,
  everyMs: number,
  key: string | number = "",
  changes = 0,
): Polled<T> {
  const [polled, setPolled] = useState<Result<T>>({ key });
  const newest = useRef(changes);
  const onChange = useRef(() => {});
  const bearer = token.value;
  useEffect(() => {
    const controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isInFlight = false;
    const load = async (): Promise<void> => {
      clearTimeout(timer);
      isInFlight = true;
      const asOf = newest.current;
      let delayMs = everyMs;
      try {
        const value = await request(controller.signal);
        if (controller.signal.aborted) return;
        setPolled({ key, last: value, isFor: key });
      } catch (error) {
        if (controller.signal.aborted) return;
        setPolled((before) => ({ ...before, key, error }));
        delayMs = Math.min(everyMs, RETRY_MS);
      }
      isInFlight = false;
      if (newest.current !== asOf) whenVisible();
      else if (delayMs < Infinity) timer = setTimeout(whenVisible, delayMs);
    };
    /** A tab in the background waits until the user returns to it. */
    const whenVisible = (): void => {
      if (document.hidden) document.addEventListener("visibilitychange", whenVisible, { once: true });
      else void load();
    };
    onChange.current = () => void (isInFlight || whenVisible());
    void load();
    return () => {
      controller.abort();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", whenVisible);
    };
  }, [key, bearer]);
  useEffect(() => {
    if (newest.current === changes) return;
    newest.current = changes;
    onChange.current();
  }, [changes]);
  const { last, error, isFor } = polled;
  return {
    ...(last === undefined ? {} : { last }),
    // A page must never show the result for one key under the name of another.
    ...(last === undefined || isFor !== key ? {} : { value: last }),
    ...(error === undefined || polled.key !== key ? {} : { error }),
  };
}

interface Result<T> {
  /** Key of the last completed request, successful or not. */
  readonly key: string | number;
  readonly last?: T;
  /** Key that `last` belongs to. */
  readonly isFor?: string | number;
  readonly error?: unknown;
}

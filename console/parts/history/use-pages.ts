/** Lists of the API that come in pages with a cursor. */
import { useState } from "preact/hooks";
import { send } from "../../api.ts";
import { type Polled, usePoll } from "../poll.ts";

interface Reply {
  readonly cursor?: string | undefined;
}

interface Pages<T> extends Pick<Polled<readonly T[]>, "value" | "error"> {
  /** Loads a further page of each list. undefined: there is none. */
  readonly onMore: (() => void) | undefined;
}

/**
 * Reads the first pages of some lists.
 * @param paths returns the path and query of each list. They must not change while the component is shown
 * @param reloads when it changes, the pages are read again
 */
export function usePages<T extends Reply>(paths: () => readonly string[] | Promise<readonly string[]>, reloads: number): Pages<T> {
  const [count, setCount] = useState(1);
  const load = async (signal: AbortSignal) => Promise.all((await paths()).map((path) => readPages<T>(path, count, signal)));
  const { last: lists, error } = usePoll(load, Infinity, count, reloads);
  if (lists === undefined) return { error, onMore: undefined };
  const hasMore = lists.some((pages) => pages.at(-1)?.cursor !== undefined);
  return { value: lists.flat(), error, onMore: hasMore ? () => setCount(count + 1) : undefined };
}

async function readPages<T extends Reply>(path: string, count: number, signal: AbortSignal): Promise<readonly T[]> {
  const pages: T[] = [];
  let cursor: string | undefined;
  do {
    const page = await send<T>({ method: "GET", path: cursor === undefined ? path : `${path}&cursor=${cursor}` }, signal);
    pages.push(page);
    ({ cursor } = page);
  } while (cursor !== undefined && pages.length < count);
  return pages;
}

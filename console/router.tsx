/** Client-side routing: every view has its own path, so that it can be linked to. */
import type { ComponentChildren } from "preact";
import { ROOT } from "./base.ts";
import { currentLocation } from "./state.ts";

/** Time within which the scroll position is restored after going back, if the page gets long enough. */
const SCROLL_MS = 2_000;

const shownLocation = (): string => location.pathname + location.search;

history.scrollRestoration = "manual";
addEventListener("popstate", () => {
  currentLocation.value = shownLocation();
  scrollBack(entryNow().scrolled ?? 0);
});

/** State of an entry in the browser's history. */
interface Entry {
  /** Scroll position when the page was left. */
  readonly scrolled?: number;
  /** Whether the entry shows the next page of the list in the previous entry. */
  readonly isNextPart?: boolean;
}

const entryNow = (): Entry => (history.state as Entry | null) ?? {};

/** @param path encoded path within the console */
export function goTo(path: string, entry: Entry = {}): void {
  history.replaceState({ ...entryNow(), scrolled: scrollY }, "");
  history.pushState(entry, "", ROOT + path);
  currentLocation.value = shownLocation();
  scrollTo(0, 0);
}

/** Like `goTo`, but replaces the current entry of the history, so that going back skips it. */
export function redirectTo(path: string): void {
  history.replaceState({}, "", ROOT + path);
  currentLocation.value = shownLocation();
}

/** Goes to the previous page of a list. If the page was opened by a link, goes to the first one. @param start path of the first page */
export function goToPartBefore(start: string): void {
  if (entryNow().isNextPart === true) history.back();
  else goTo(start);
}

/** Scrolls as soon as the page is long enough, because its content loads gradually. */
function scrollBack(to: number): void {
  const page = document.documentElement;
  const tried = new ResizeObserver(() => {
    scrollTo(0, to);
    if (page.scrollHeight - page.clientHeight >= to) tried.disconnect();
  });
  tried.observe(document.body);
  setTimeout(() => tried.disconnect(), SCROLL_MS);
}

/** The encoded path of the current page within the console. */
export function currentPath(): string {
  const { pathname } = new URL(currentLocation.value, location.origin);
  return pathname.startsWith(ROOT) ? pathname.slice(ROOT.length) : "";
}

/** Name of the current page, decoded rest of the path, and query. */
export function currentRoute(): { readonly page: string; readonly rest: string; readonly query: URLSearchParams } {
  const { searchParams: query } = new URL(currentLocation.value, location.origin);
  const path = currentPath();
  const slash = path.indexOf("/");
  const [page, rest] = slash < 0 ? [path, ""] : [path.slice(0, slash), path.slice(slash + 1)];
  try {
    return { page, rest: decodeURIComponent(rest), query };
  } catch {
    return { page, rest: "", query }; // a link that was cut off
  }
}

interface LinkProps {
  readonly to: string;
  readonly current?: boolean;
  readonly children: ComponentChildren;
}

/** A link within the console. With a modifier key, it opens like any other link. */
export function Link({ to, current = false, children }: LinkProps) {
  return (
    <a
      href={ROOT + to}
      aria-current={current ? "page" : undefined}
      onClick={(event) => {
        if (event.ctrlKey || event.metaKey || event.shiftKey || event.button !== 0) return;
        event.preventDefault();
        goTo(to);
      }}
    >
      {children}
    </a>
  );
}

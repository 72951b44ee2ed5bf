/** Pages and parts whose code is loaded after the first view of the console, so that this stays small. */
import type { ComponentType } from "preact";
import { endpoints } from "../api.ts";
import { STORE } from "../base.ts";
import { currentPath } from "../router.tsx";
import { insteadOf } from "./failure.tsx";
import { usePoll } from "./poll.ts";

/** @param rest decoded rest of the path, without the leading slash */
export type PageView = ComponentType<{ readonly rest: string }>;

/** @param load imports the page. Called again after a failure */
export function onDemand<Props extends object>(load: () => Promise<ComponentType<Props>>): ComponentType<Props> {
  return function OnDemand(props) {
    const polled = usePoll(load, Infinity);
    const { value: View } = polled;
    if (View !== undefined) return <View {...props} />;
    return polled.error === undefined ? (insteadOf(polled, "the page") ?? null) : <OtherMembers />;
  };
}

/** For a member that was lost before `preloadParts` had finished. A page may run only the scripts of its own origin. */
function OtherMembers() {
  const others = endpoints.value.filter((url) => url !== STORE);
  return (
    <div class="failure" role="alert">
      This page cannot be loaded from {STORE}. {others.length === 0 ? "Reload it when the server responds." : "Open it at another member:"}
      <ul>
        {others.map((url) => (
          <li key={url}>
            <a href={`${url}/console/${currentPath()}${location.search}`}>{url}</a>
          </li>
        ))}
      </ul>
    </div>
  );
}

/** The links are relative to the address at which the page was opened, so they are resolved before the router changes it. */
const PART_LINKS = [...document.querySelectorAll<HTMLLinkElement>("link[rel=quorate-part]")];
for (const link of PART_LINKS) link.setAttribute("href", link.href);

/**
 * Fetches all scripts, which scripts/build-console.ts lists in the page, so that every page opens after the member that serves them is
 * lost. One at a time, because the requests for data need the browser's other connections.
 */
export async function preloadParts(): Promise<void> {
  for (const link of PART_LINKS) {
    const isLoaded = await new Promise<boolean>((resolve) => {
      link.onload = () => resolve(true);
      link.onerror = () => resolve(false);
      link.rel = "modulepreload";
    });
    if (!isLoaded) return; // a browser remembers the failure, so the others could not be loaded once the member is back
  }
}

/** A link to the console of another store. It loads that console, so that nothing of this store stays on the page. */
import type { ComponentChildren } from "preact";
import { offerSession } from "../auth/shared-session.ts";
import { adminSession, consoleOf } from "./namespaces.ts";

interface StoreLinkProps {
  readonly name: string;
  /** Encoded path within its console. Default: its overview if it has a problem, otherwise its jobs or its keys. */
  readonly to?: string;
  readonly children: ComponentChildren;
}

/** The administrator stays signed in if the store accepts the session. */
export function StoreLink({ name, to = "?or=keys", children }: StoreLinkProps) {
  return (
    <a href={consoleOf(name, to)} onClick={() => offerSession(adminSession())}>
      {children}
    </a>
  );
}

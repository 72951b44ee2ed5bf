/** All pages in the order of the navigation. Each page is one file in `pages/`. */
import { Keys } from "./pages/keys.tsx";
import { Members } from "./pages/members.tsx";
import { Overview } from "./pages/overview.tsx";
import { type PageView, onDemand } from "./parts/on-demand.tsx";

export interface PageEntry {
  /** First segment of the page's path, and name of its icon. The page interprets the rest of the path. */
  readonly path:
    | "overview"
    | "incident"
    | "timeline"
    | "members"
    | "namespaces"
    | "backups"
    | "access"
    | "keys"
    | "past"
    | "leases"
    | "config"
    | "services"
    | "locks"
    | "jobs"
    | "queues"
    | "schedules";
  readonly title: string;
  /** Key that opens the page after `g`. */
  readonly shortcut: string;
  readonly view: PageView;
}

const OVERVIEW: PageEntry = { path: "overview", title: "Overview", shortcut: "o", view: Overview };

/** Pages by navigation group. */
export const PAGE_GROUPS: Readonly<Record<string, readonly PageEntry[]>> = {
  Cluster: [
    OVERVIEW,
    { path: "incident", title: "Incident", shortcut: "i", view: onDemand(async () => (await import("./pages/incident.tsx")).Incident) },
    { path: "timeline", title: "Timeline", shortcut: "h", view: onDemand(async () => (await import("./pages/timeline.tsx")).Timeline) },
    { path: "members", title: "Members", shortcut: "m", view: Members },
    {
      path: "namespaces",
      title: "Namespaces",
      shortcut: "n",
      view: onDemand(async () => (await import("./pages/namespaces.tsx")).Namespaces),
    },
    { path: "backups", title: "Backups", shortcut: "b", view: onDemand(async () => (await import("./pages/backups.tsx")).Backups) },
    { path: "access", title: "Access", shortcut: "a", view: onDemand(async () => (await import("./pages/access.tsx")).Access) },
  ],
  Data: [
    { path: "keys", title: "Keys", shortcut: "k", view: Keys },
    { path: "past", title: "Time machine", shortcut: "t", view: onDemand(async () => (await import("./pages/past.tsx")).Past) },
    { path: "leases", title: "Leases", shortcut: "e", view: onDemand(async () => (await import("./pages/leases.tsx")).Leases) },
    { path: "config", title: "Configuration", shortcut: "c", view: onDemand(async () => (await import("./pages/config.tsx")).Config) },
  ],
  Coordination: [
    { path: "services", title: "Services", shortcut: "s", view: onDemand(async () => (await import("./pages/services.tsx")).Services) },
    { path: "locks", title: "Locks", shortcut: "l", view: onDemand(async () => (await import("./pages/locks.tsx")).Locks) },
    { path: "jobs", title: "Jobs", shortcut: "j", view: onDemand(async () => (await import("./pages/jobs.tsx")).Jobs) },
    { path: "queues", title: "Queues", shortcut: "q", view: onDemand(async () => (await import("./pages/queues.tsx")).Queues) },
    { path: "schedules", title: "Schedules", shortcut: "d", view: onDemand(async () => (await import("./pages/schedules.tsx")).Schedules) },
  ],
};

export const PAGES: readonly PageEntry[] = Object.values(PAGE_GROUPS).flat();

/** @param path first segment of the path, or empty for the console's start page */
export const pageAt = (path: string): PageEntry | undefined => (path === "" ? OVERVIEW : PAGES.find((page) => page.path === path));

/** Icons of 16 by 16 pixels in the colour of the text next to them. They are decorative: the text says the same. */
const PATHS = {
  overview: "M2.5 2.5H7V7H2.5zM9 2.5h4.5V7H9zM2.5 9H7v4.5H2.5zM9 9h4.5v4.5H9z",
  incident: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5h.01",
  past: "M2.5 2.8v3h3M2.8 5.6a5.6 5.6 0 1 1-.4 3.2M8 5v3.2l2 1.3",
  timeline: "M3.5 2v12M3.5 4.5h.01M7 4.5h6.5M7 8h5M7 11.5h6.5",
  backups: "M8 2v7.5M5 6.8l3 3 3-3M2.5 11v2.5h11V11",
  schedules: "M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v3M10.5 2v3M8 8.5v2l1.5 1",
  members: "M2.5 3h11v4h-11zM2.5 9h11v4h-11zM5 5h.01M5 11h.01",
  namespaces: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  keys: "M8 10.5a2.75 2.75 0 1 1-5.5 0 2.75 2.75 0 0 1 5.5 0ZM7.2 8.6 13 2.8M10.5 5.3l2 2",
  leases: "M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0ZM8 4.5V8l2.5 1.5",
  services: "M1.5 8.5h3l2-5 3 9 2-4h3",
  locks: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  jobs: "M9 1.8 3.2 9h4.3L7 14.2 12.8 7H8.5z",
  queues: "M2.5 4h11M2.5 8h11M2.5 12h6",
  config: "M2 5h7M12 5h2M2 11h2M7 11h7M12 5a1.5 1.5 0 1 1-3 0 1.5 1.5 0 0 1 3 0ZM7 11a1.5 1.5 0 1 1-3 0 1.5 1.5 0 0 1 3 0Z",
  access: "M8 1.8 13 3.5v4c0 3.2-2 5.5-5 6.7-3-1.2-5-3.5-5-6.7v-4z",
  folder: "M1.8 4a1 1 0 0 1 1-1h3.4l1.5 1.8h5.5a1 1 0 0 1 1 1v6.4a1 1 0 0 1-1 1H2.8a1 1 0 0 1-1-1z",
  key: "M4 2h5l3 3v9H4zM9 2v3h3",
  search: "M11 6.75a4.25 4.25 0 1 1-8.5 0 4.25 4.25 0 0 1 8.5 0ZM10 10l3.5 3.5",
  menu: "M2.5 4.5h11M2.5 8h11M2.5 11.5h11",
  good: "M3 8.5 6.5 12 13 4.5",
  draft: "M10.5 2.8l2.7 2.7L6 12.7l-3.4.7.7-3.4z",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class={`icon ${name}`} viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
      <path d={PATHS[name]} fill="none" stroke="currentColor" stroke-width="1.5" stroke-linecap="round" stroke-linejoin="round" />
    </svg>
  );
}

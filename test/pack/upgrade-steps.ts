/** The changelog's upgrade steps, as edits of the newest release's manual. Empty the list after a release. */

/** What a user who has copied a sample must change. */
export interface UpgradeStep {
  /** Words of the step in the changelog. */
  readonly changelog: string;
  /** For each sample that needs it: the page, its text in the release, and its text after the step. */
  readonly edits: readonly (readonly [page: string, before: string, after: string])[];
}

export const UPGRADE_STEPS: readonly UpgradeStep[] = [
  {
    changelog: "quorate-client/tiny",
    edits: [["docs/guides/javascript-client.md", 'quorate from "quorate-client"', 'quorate from "quorate-client/tiny"']],
  },
  {
    changelog: "npm pack . ./client",
    edits: [["docs/getting-started/installation.md", "--silent . ./quorate-client", "--silent . ./client"]],
  },
  {
    changelog: "quorate-client/keyv",
    edits: [
      ["docs/guides/hono-middleware.md", '"quorate-client/hono-rate-limiter"', '"quorate-client"'],
      ["docs/guides/hono-middleware.md", '"quorate-client/better-auth"', '"quorate-client"'],
      ["docs/guides/hono-middleware.md", '"quorate-client/keyv"', '"quorate-client"'],
      ["docs/operations/scaling.md", '"quorate-client/edge"', '"quorate-client"'],
      ["docs/reference/etcd.md", '"quorate-client/etcd"', '"quorate-client"'],
    ],
  },
  { changelog: "quorate/browser/service-worker", edits: [["docs/guides/browser.md", "quorate/browser/service-worker", "quorate/browser"]] },
  { changelog: "connectAllShards", edits: [["docs/operations/scaling.md", "connectAllShards", "connectShards"]] },
  {
    changelog: "--show-values",
    edits: [
      ["docs/getting-started/gateway.md", "config publish gateway settings.yaml", "config publish gateway settings.yaml --show-values"],
    ],
  },
  {
    changelog: 'owner: () => "everyone"',
    edits: [["docs/guides/hono-middleware.md", "idempotent(fromContext)", 'idempotent(fromContext, { owner: () => "everyone" })']],
  },
];

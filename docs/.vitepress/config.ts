/** The site that `npm run docs:site` builds from the pages of docs/, as they are. */
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitepress";
import { llmsText } from "./llms-text.ts";
import { forSite } from "./repository-links.ts";

const DOCS = join(import.meta.dirname, "..");

/** Pages for contributors, which would crowd out the results that users search for. */
const NOT_SEARCHED = /^(internals|formats)\//;

interface Link {
  readonly text: string;
  readonly link: string;
}

/**
 * The pages of a folder, named by their headings.
 * @param first pages to list first, in reading order; the others follow alphabetically
 */
function pagesIn(folder: string, first: readonly string[] = []): Link[] {
  const names = readdirSync(join(DOCS, folder))
    .filter((name) => name.endsWith(".md"))
    .map((name) => name.slice(0, -".md".length));
  return [...new Set([...first, ...names.toSorted()])].map((name) => {
    const [, title = name] = /^# (.+)$/m.exec(readFileSync(join(DOCS, folder, `${name}.md`), "utf8")) ?? [];
    return { text: title.replaceAll("`", ""), link: `/${folder}/${name === "README" ? "" : name}` };
  });
}

const GETTING_STARTED = [
  "quick-start",
  "gateway",
  "concepts",
  "installation",
  "cloudflare-workers",
  "deno",
  "node",
  "nextjs-vercel",
  "aws-lambda",
];
const OPERATIONS = [
  "deployment",
  "cluster",
  "tls",
  "helm",
  "durable-objects",
  "apps",
  "scaling",
  "backup-and-restore",
  "history",
  "console",
  "monitoring",
  "troubleshooting",
  "migrating",
  "upgrading",
  "upgrade-notes",
];

const reference = pagesIn("reference", ["guarantees", "limits-and-errors", "performance", "sdk", "v1", "cli", "configuration"]);
const isOfSdk = ({ link }: Link): boolean => link.startsWith("/reference/sdk-");

const sidebar = [
  { text: "Getting started", items: [...pagesIn("getting-started", GETTING_STARTED), { text: "Examples", link: "/examples/" }] },
  { text: "Guides", collapsed: true, items: pagesIn("guides", ["jobs", "javascript-client", "hono-middleware", "testing", "http"]) },
  { text: "Recipes", collapsed: true, items: pagesIn("recipes", ["README", "locks", "queues"]) },
  { text: "Operations", collapsed: true, items: pagesIn("operations", OPERATIONS) },
  {
    text: "Reference",
    collapsed: true,
    items: reference
      .filter((page) => !isOfSdk(page))
      .map((page) => (page.link === "/reference/sdk" ? { ...page, collapsed: true, items: reference.filter(isOfSdk) } : page)),
  },
  {
    text: "Internals",
    collapsed: true,
    items: [...pagesIn("internals", ["architecture", "contributing"]), { text: "Formats", collapsed: true, items: pagesIn("formats") }],
  },
];

export default defineConfig({
  title: "Quorate",
  description: "The coordination store for serverless and self-hosted systems: etcd's guarantees, reachable from anything that can fetch.",
  lang: "en",
  cleanUrls: true,
  outDir: process.env["DOCS_OUT"] ?? join(DOCS, ".vitepress", "dist"),
  cacheDir: process.env["DOCS_CACHE"] ?? join(DOCS, ".vitepress", "cache"),
  rewrites: {
    "examples/README.md": "examples/index.md",
    "examples/:name/README.md": "examples/:name/index.md",
    "recipes/README.md": "recipes/index.md",
  },
  ignoreDeadLinks: [/^https?:\/\/(localhost|127\.)/], // the reader's own server
  markdown: {
    config(markdown) {
      markdown.core.ruler.before("normalize", "repository-links", (state) => {
        const { path, realPath = path } = state.env as { path?: string; realPath?: string };
        if (!state.inlineMode && realPath !== undefined) state.src = forSite(state.src, realPath);
      });
    },
  },
  srcExclude: ["examples/**/*.ts"],
  buildEnd: ({ outDir, site }) => writeFileSync(join(outDir, "llms.txt"), llmsText(site, sidebar)),
  themeConfig: {
    sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: { _render: (source, env, markdown) => (NOT_SEARCHED.test(env.relativePath) ? "" : markdown.render(source, env)) },
    },
    nav: [
      { text: "Quick start", link: "/getting-started/quick-start" },
      { text: "Recipes", link: "/recipes/" },
      { text: "Operations", link: "/operations/deployment" },
      { text: "Reference", link: "/reference/v1" },
    ],
  },
});

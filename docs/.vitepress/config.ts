/** The site that `npm run docs:site` builds from the pages of docs/, as they are. */
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitepress";
import { llmsText } from "./llms-text.ts";
import { forSite } from "./repository-links.ts";

const DOCS = join(import.meta.dirname, "..");

/** Pages for contributors, which would crowd out the results that users search for. */
const NOT_SEARCHED = /^(internals|formats)\//;

/** The default theme is too narrow for a sample of 80 columns. This makes room, and shows the outline only where both fit. */
const WIDE_SAMPLES = `
  #app .VPDoc.has-aside .content-container { max-width: 736px; }
  @media (width < 1440px) { #app .VPDoc .aside { display: none; } }
`;

interface Link {
  readonly text: string;
  readonly link: string;
}

/** The pages that take a user from installation to production, in reading order. */
const MANUAL = [
  "getting-started/quick-start",
  "getting-started/concepts",
  "guides/javascript-client",
  "recipes/services",
  "recipes/config",
  "recipes/locks",
  "guides/jobs",
  "guides/testing",
  "operations/deployment",
  "operations/cluster",
  "operations/apps",
];

/** A page, named by its heading. @param path without the extension */
function linkTo(path: string): Link {
  const [, title = path] = /^# (.+)$/m.exec(readFileSync(join(DOCS, `${path}.md`), "utf8")) ?? [];
  return { text: title.replaceAll("`", ""), link: `/${path.replace(/README$/, "")}` };
}

/**
 * The pages of a folder that are not in the manual.
 * @param first pages to list first, in reading order; the others follow alphabetically
 */
function pagesIn(folder: string, first: readonly string[] = []): Link[] {
  const names = readdirSync(join(DOCS, folder))
    .filter((name) => name.endsWith(".md"))
    .map((name) => name.slice(0, -".md".length));
  const paths = [...new Set([...first, ...names.toSorted()])].map((name) => `${folder}/${name}`);
  return paths.filter((path) => !MANUAL.includes(path)).map(linkTo);
}

const PLATFORMS = ["gateway", "cloudflare-workers", "nextjs-vercel"];
const OPERATIONS = ["troubleshooting", "monitoring", "backup-and-restore", "history", "helm", "durable-objects", "migrating", "upgrading"];

const reference = pagesIn("reference", ["guarantees", "limits-and-errors", "performance", "sdk", "v1", "cli", "configuration"]);
const isOfSdk = ({ link }: Link): boolean => link.startsWith("/reference/sdk-");

const forUsers = [
  { text: "Manual", items: MANUAL.map(linkTo) },
  {
    text: "Reference",
    items: [
      {
        text: "Platforms and examples",
        collapsed: true,
        items: [...pagesIn("getting-started", PLATFORMS), { text: "Examples", link: "/examples/" }],
      },
      { text: "More recipes", collapsed: true, items: pagesIn("recipes", ["queues", "push"]) },
      { text: "Clients and tools", collapsed: true, items: pagesIn("guides", ["hono-middleware", "http"]) },
      { text: "Operations", collapsed: true, items: pagesIn("operations", OPERATIONS) },
      {
        text: "APIs and limits",
        collapsed: true,
        items: reference
          .filter((page) => !isOfSdk(page))
          .map((page) => (page.link === "/reference/sdk" ? { ...page, collapsed: true, items: reference.filter(isOfSdk) } : page)),
      },
    ],
  },
];

const forContributors = [
  { text: "Internals", items: pagesIn("internals", ["architecture", "contributing"]) },
  { text: "Formats", items: pagesIn("formats") },
];

export default defineConfig({
  title: "Quorate",
  description: "The coordination store for serverless and self-hosted systems: etcd's guarantees, reachable from anything that can fetch.",
  lang: "en",
  cleanUrls: true,
  head: [["style", {}, WIDE_SAMPLES]],
  outDir: process.env["DOCS_OUT"] ?? join(DOCS, ".vitepress", "dist"),
  cacheDir: process.env["DOCS_CACHE"] ?? join(DOCS, ".vitepress", "cache"),
  rewrites: {
    "examples/README.md": "examples/index.md",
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
  buildEnd: ({ outDir, site }) => writeFileSync(join(outDir, "llms.txt"), llmsText(site, [...forUsers, ...forContributors])),
  themeConfig: {
    sidebar: { "/internals/": forContributors, "/formats/": forContributors, "/": forUsers },
    outline: [2, 3],
    search: {
      provider: "local",
      options: { _render: (source, env, markdown) => (NOT_SEARCHED.test(env.relativePath) ? "" : markdown.render(source, env)) },
    },
    nav: [
      { text: "Manual", link: "/getting-started/quick-start" },
      { text: "HTTP API", link: "/reference/v1" },
      { text: "Contributing", link: "/internals/contributing" },
    ],
  },
});

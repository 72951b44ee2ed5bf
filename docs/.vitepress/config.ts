/** The site that `npm run docs:site` builds from the pages of docs/, as they are. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitepress";

const DOCS = join(import.meta.dirname, "..");

/** Pages of a folder, named by their headings; README.md is the folder's own page. */
function pagesIn(folder: string): { text: string; link: string }[] {
  return readdirSync(join(DOCS, folder))
    .filter((name) => name.endsWith(".md") && name !== "README.md")
    .map((name) => {
      const [, title = name] = /^# (.+)$/m.exec(readFileSync(join(DOCS, folder, name), "utf8")) ?? [];
      return { text: title.replaceAll("`", ""), link: `/${folder}/${name.replace(/\.md$/, "")}` };
    });
}

const page = (text: string, name: string): { text: string; link: string } => ({ text, link: `/${name}` });

const sidebar = [
  {
    text: "Learn",
    items: [
      page("Tutorial", "tutorial"),
      page("Run a job on one machine", "one-machine"),
      page("Examples", "examples/"),
      page("Guarantees", "guarantees"),
      page("Comparison", "comparison"),
    ],
  },
  {
    text: "Build",
    items: [
      page("Choosing an API", "apis"),
      page("JavaScript client", "client"),
      page("Hono, Keyv and unstorage", "libraries"),
      page("Testing your code", "testing"),
      page("Scoped tokens", "tokens"),
      page("Sign in without a secret", "identities"),
      page("Namespaces", "namespaces"),
      page("Embedding and middleware", "embedding"),
      page("Hono and OpenAPI clients", "typed-clients"),
      page("Tested etcd clients", "clients"),
      page("Differences from etcd", "differences-from-etcd"),
    ],
  },
  { text: "Recipes", collapsed: true, items: [page("Which recipe?", "recipes/"), ...pagesIn("recipes")] },
  {
    text: "Operate",
    items: [
      page("Three members with TLS", "three-members"),
      page("From one member to three", "growing"),
      page("Operations", "operations"),
      page("Upgrade and go back", "upgrading"),
      page("Deployment", "deploy"),
      page("Kubernetes", "kubernetes"),
      page("TLS and users", "tls"),
      page("Observability", "observability"),
      page("Programs that find services", "programs"),
      page("Files of other programs", "render"),
      page("Programs with configuration", "run"),
      page("Web console", "console"),
      page("Migration", "moving"),
    ],
  },
  {
    text: "Platforms and capacity",
    items: [
      page("Runtimes", "compatibility"),
      page("Cloudflare Workers", "workers"),
      page("Browsers", "browser"),
      page("Scale and cost", "scale"),
      page("Performance", "performance"),
    ],
  },
  { text: "Reference", collapsed: true, items: [...pagesIn("reference"), ...pagesIn("formats")] },
  {
    text: "Internals",
    collapsed: true,
    items: [
      page("Contributing", "contributing"),
      page("Architecture", "ARCHITECTURE"),
      page("Decisions", "decisions"),
      page("Raft", "raft"),
      page("How it is tested", "verification"),
      page("Releasing", "releasing"),
    ],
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
  // Files of the repository that pages speak of are not on the site; addresses of one's own machine lead nowhere.
  ignoreDeadLinks: [
    /^https?:\/\/(localhost|127\.)/,
    /\/edge$/,
    (link) => link.includes("../adapters/") || link.includes("../runtime-node/") || link.includes("../../adapters/"),
  ],
  srcExclude: ["examples/**/*.ts"],
  themeConfig: {
    sidebar,
    outline: [2, 3],
    search: { provider: "local" },
    nav: [page("Tutorial", "tutorial"), page("Recipes", "recipes/"), page("Operations", "operations"), page("Reference", "reference/v1")],
  },
});

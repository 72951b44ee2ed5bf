/** Adapts links that work in the repository to the site, which has only the pages. */
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const DOCS = join(import.meta.dirname, "..");
const RELATIVE_LINK = /\[([^\]\n]+)\]\((?![a-z]+:|#|\/)([^)#\s]+)(#[^)\s]*)?\)/g;

/**
 * A link to a README leads to the index of its folder. The source of an example is appended to its page. Other files of the repository
 * are named by their path instead of being linked.
 * @param page absolute path of the Markdown file
 * @throws Error if the source of an example does not exist
 */
export function forSite(markdown: string, page: string): string {
  const sources = new Set<string>();
  const text = markdown.replaceAll(RELATIVE_LINK, (link: string, title: string, path: string, anchor = "") => {
    const target = join(dirname(page), path);
    if (relative(DOCS, target).startsWith("..")) {
      const shown = `\`${relative(dirname(DOCS), target)}\``;
      return title === shown ? shown : `${title} (${shown})`;
    }
    if (path.endsWith("README.md")) return `[${title}](${path.replace(/README\.md$/, "index.md")}${anchor})`;
    if (!/^([\w-]+\/)?[\w-]+\.ts$/.test(path)) return link;
    sources.add(path);
    return `[${title}](#${path.replace(/[./]/g, "-")})`;
  });
  const listings = [...sources].map((name) => `## ${name}\n\n\`\`\`ts\n${readFileSync(join(dirname(page), name), "utf8")}\`\`\`\n`);
  return [text, ...listings].join("\n");
}

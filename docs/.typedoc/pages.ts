/**
 * Arranges the declarations on pages by topic. TypeDoc's Markdown plugin offers a page for each declaration or for each entry point, which
 * here means hundreds of pages or a single huge one.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ProjectReflection } from "typedoc";
import { CONTENTS, ENTRIES, LOW_LEVEL, type PageContents, type Section } from "./contents.ts";
import { type Item, type Layout, type Placed, addressOf, fileOf, layOut, lookupFor } from "./layout.ts";
import { type Lookup, renderDeclaration, renderOperation } from "./markdown.ts";

/** Links to a page of the manual by its title. */
function linkToGuide(path: string): string {
  const [, title] = /^# (.+)$/m.exec(readFileSync(join(import.meta.dirname, "..", `${path}.md`), "utf8"))!;
  return `[${title}](../${path}.md)`;
}

/** The formatter would pad every cell of a table to the width of the longest description. */
function pageOf(title: string, parts: readonly string[]): string {
  const notice = "<!-- Generated from the JSDoc by npm run docs:generate. Do not edit. -->";
  return `${[`# ${title}`, notice, "<!-- prettier-ignore-start -->", ...parts.filter(Boolean), "<!-- prettier-ignore-end -->"].join("\n\n")}\n`;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ").replace(/\s+/g, " ")} |`).join("\n");
}

const namesOf = (items: readonly Item[]): string => items.map(({ name }) => `\`${name}\``).join(", ");

function index({ items, placed }: Layout): string {
  const exported = items.filter(({ entry }) => entry !== undefined);
  const lowLevel = exported.filter(({ name }) => LOW_LEVEL.has(name));
  const line = (section: Section): string => {
    const names = namesOf(placed.filter((one) => one.section === section && one.kind !== "type"));
    return `- [${section.title}](${addressOf(section)})${names === "" ? "" : `: ${names}`}`;
  };
  return pageOf("SDK reference", [
    "This reference lists every export of the TypeScript SDK. For an introduction, read [the client guide](../guides/javascript-client.md) and [the recipes](../getting-started/concepts.md#choose-a-recipe).",
    "## How to read an entry",
    [
      "- `q` is the client that `fromEnv()` or `connect()` of `quorate-client` returns.",
      "- An operation is described under its method, such as `q.lock`. The line that begins with “Function” gives the equivalent in `quorate-client/tiny`, such as `acquireLock(q, name)`, and shows types only where they differ.",
      "- The names after **Throws** are values of `reason` in a [QuorateError](sdk-client.md#quorateerror). Any call can also throw `badField` if an argument or option is invalid. `badValue` means that a value does not match its codec.",
      '- A `Duration` is a string with a unit, such as `"30s"`. Only `0` needs none.',
    ].join("\n"),
    "## Contents",
    ...CONTENTS.flatMap((page) => [`### ${page.title}`, page.sections.map(line).join("\n")]),
    "## Entry points",
    table(
      ["Import from", "Contents"],
      ENTRIES.map(({ name, summary }) => [`\`${name}\``, summary]),
    ),
    "The package `quorate` also contains the client, as `quorate/client`.",
    `The recipes reach a store through types that apps rarely need: ${namesOf(lowLevel)}. Your editor shows their documentation.`,
  ]);
}

/** Says where to import the items from, if one entry point has them all. */
function importNote(items: readonly Item[]): string {
  const entries = new Set(items.flatMap(({ entry }) => entry ?? []));
  return entries.size === 1 ? `Import from \`${[...entries][0]}\`.` : "";
}

function renderEntries(items: readonly Placed[], lookup: Lookup): string[] {
  const main = items.filter(({ kind }) => kind !== "type");
  const types = items.filter(({ kind }) => kind === "type");
  return [
    ...main.flatMap(({ name, kind, heading, declaration }) => [
      `### ${heading}`,
      ...(kind === "member" ? renderOperation(name, declaration, lookup) : renderDeclaration(declaration, lookup)),
    ]),
    main.length > 0 && types.length > 0 ? "### Types" : "",
    ...types.flatMap(({ heading, entry, declaration }) => [
      `${main.length > 0 ? "####" : "###"} ${heading}`,
      ...renderDeclaration(declaration, lookup),
      entry === undefined ? "_Not exported._" : "",
    ]),
  ];
}

function renderPage(page: PageContents, layout: Layout): string {
  const lookup = lookupFor(page, layout);
  const itemsIn = (section: Section): Placed[] => layout.placed.filter((one) => one.section === section);
  const imports = importNote(page.sections.flatMap(itemsIn));
  const examples = new Intl.ListFormat("en").format(page.guides.map(linkToGuide));
  return pageOf(`SDK: ${page.title}`, [
    `This page is part of the [SDK reference](sdk.md). For examples, see ${examples}. ${imports}`.trim(),
    ...page.sections.flatMap((section) => [
      `## ${section.title}`,
      imports === "" ? importNote(itemsIn(section)) : "",
      section.introduction ?? "",
      ...renderEntries(itemsIn(section), lookup),
    ]),
  ]);
}

/** @returns the text of each page by its file name */
export function renderPages(project: ProjectReflection): Map<string, string> {
  const layout = layOut(project);
  return new Map([["sdk.md", index(layout)], ...CONTENTS.map((page) => [fileOf(page), renderPage(page, layout)] as const)]);
}

/**
 * Arranges the declarations on pages by topic. TypeDoc's Markdown plugin offers a page for each declaration or for each entry point, which
 * here means hundreds of pages or a single huge one.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type DeclarationReflection, type ProjectReflection, ReflectionKind } from "typedoc";
import { CONTENTS, ENTRIES, MOVED, type PageContents } from "./contents.ts";
import { declarationsOf, keyOf, moduleOf } from "./declarations.ts";
import { renderDeclaration } from "./markdown.ts";

interface Placed {
  readonly declaration: DeclarationReflection;
  /** Undefined for a type that is not exported. */
  readonly entry: string | undefined;
  readonly page: PageContents;
  readonly section: string;
  heading: string;
}

const fileOf = ({ name }: PageContents): string => `sdk-${name}.md`;
const addressOf = ({ page, heading }: Pick<Placed, "page" | "heading">): string =>
  `${fileOf(page)}#${heading.toLowerCase().replace(/[()]/g, "").replaceAll(" ", "-")}`;
const isValue = ({ declaration }: Placed): boolean =>
  declaration.kindOf([ReflectionKind.Function, ReflectionKind.Class, ReflectionKind.Variable]);

function place(project: ProjectReflection): Placed[] {
  const placed = [...declarationsOf(project)].flatMap(([declaration, entry]) => {
    const module = MOVED[declaration.name] ?? moduleOf(declaration);
    for (const page of CONTENTS) {
      const section = Object.keys(page.sections).find((heading) => page.sections[heading]!.test(module));
      if (section !== undefined) return [{ declaration, entry, page, section, heading: declaration.name }];
    }
    if (entry === undefined) return [];
    throw new Error(`${declaration.name} has no section: add ${module} to docs/.typedoc/contents.ts`);
  });
  // Functions and classes come before their types, and moved declarations after those of the section's own modules.
  const rank = (one: Placed): number => (one.entry === undefined ? 2 : isValue(one) ? 0 : 1) + (one.declaration.name in MOVED ? 0.5 : 0);
  placed.sort((a, b) => rank(a) - rank(b));
  // Anchors ignore case, so `LimitState` would have that of `limitState`.
  const taken = new Set(CONTENTS.flatMap((page) => Object.keys(page.sections).map((heading) => addressOf({ page, heading }))));
  for (const one of placed) {
    if (taken.has(addressOf(one))) one.heading += isValue(one) ? " (value)" : " (type)";
    if (taken.has(addressOf(one))) throw new Error(`two declarations have the address ${addressOf(one)}`);
    taken.add(addressOf(one));
  }
  return placed;
}

/** Links to a page of the manual by its title. */
function linkToGuide(path: string): string {
  const [, title] = /^# (.+)$/m.exec(readFileSync(join(import.meta.dirname, "..", `${path}.md`), "utf8"))!;
  return `[${title}](../${path}.md)`;
}

/** The formatter would pad every cell of a table to the width of the longest description. */
function pageOf(title: string, parts: readonly string[]): string {
  const notice = "<!-- Generated from the JSDoc by npm run docs:generate. Do not edit. -->";
  return `${[`# ${title}`, notice, "<!-- prettier-ignore-start -->", ...parts, "<!-- prettier-ignore-end -->"].join("\n\n")}\n`;
}

function index(placed: readonly Placed[]): string {
  const link = (one: Placed): string => `[${one.declaration.name}](${addressOf(one)})`;
  const values = placed.filter((one) => one.entry !== undefined && isValue(one));
  const deprecated = placed.filter(
    ({ declaration }) => declaration.isDeprecated() || declaration.signatures?.every((one) => one.isDeprecated()),
  );
  return pageOf("SDK reference", [
    "This reference lists every function, class and type of the TypeScript SDK. For an introduction, read [the client guide](../guides/javascript-client.md) and [the recipes](../recipes/README.md).",
    'A parameter of type `RecipeContext` takes the client that `connect()` returns. A `Duration` is a number of milliseconds or a string such as `"30s"`.',
    "The names under **Throws** are values of `error.reason`. `badField` means that an argument or option is invalid, and `badValue` that a value does not match its codec. [ErrorReason](sdk-client.md#errorreason) lists all of them.",
    "## Entry points",
    ["| Import from | Contents |", "| --- | --- |", ...ENTRIES.map(({ name, summary }) => `| \`${name}\` | ${summary} |`)].join("\n"),
    "The package `quorate` also contains the client, as `quorate/client`, `quorate/client/all`, `quorate/client/etcd`, `quorate/client/idb` and `quorate/edge`.",
    ...CONTENTS.flatMap((page) => [
      `## [${page.title}](${fileOf(page)})`,
      Object.keys(page.sections)
        .map((section) => [section, values.filter((one) => one.section === section && !deprecated.includes(one))] as const)
        .flatMap(([section, list]) => (list.length === 0 ? [] : [`- **${section}:** ${list.map(link).join(", ")}`]))
        .join("\n"),
    ]),
    "## Deprecated",
    `These names still work, and their entries say what to use instead: ${deprecated.map(link).join(", ")}. Deprecated options and methods are marked where they are listed.`,
  ]);
}

/** @returns the text of each page by its file name */
export async function renderPages(project: ProjectReflection): Promise<Map<string, string>> {
  const placed = place(project);
  const byKey = new Map(placed.map((one) => [keyOf(one.declaration), one]));
  const pages = new Map([["sdk.md", index(placed)]]);
  for (const page of CONTENTS) {
    const addresses = (declaration: DeclarationReflection): string | undefined => {
      const target = byKey.get(keyOf(declaration));
      return target && addressOf(target).replace(fileOf(page), "");
    };
    const here = placed.filter((one) => one.page === page);
    const entries = new Set(here.flatMap(({ entry }) => entry ?? []));
    const common = entries.size === 1 || entries.has(ENTRIES[0]!.name) ? [...entries][0] : undefined;
    const imports = common === undefined ? "" : ` Unless noted, import these names from \`${common}\`.`;
    const examples = new Intl.ListFormat("en").format(page.guides.map(linkToGuide));
    const parts = [`This page is part of the [SDK reference](sdk.md).${imports} For examples, see ${examples}.`];
    for (const section of Object.keys(page.sections)) {
      parts.push(`## ${section}`);
      for (const { declaration, entry, heading } of here.filter((one) => one.section === section)) {
        const note = entry === undefined ? "_Not exported by name._" : entry === common ? "" : `Import from \`${entry}\`.`;
        parts.push(`### ${heading}`, await renderDeclaration(declaration, note, addresses));
      }
    }
    pages.set(fileOf(page), pageOf(`SDK: ${page.title}`, parts));
  }
  return pages;
}

/** Decides where in the reference each declaration and each shared property is described. */
// oxlint-disable typescript/no-redundant-type-constituents -- the types of TypeDoc are unknown until it is installed here
import { type DeclarationReflection, type ProjectReflection, ReflectionKind } from "typedoc";
import { commentOf, describe } from "./comments.ts";
import { CONTENTS, LOW_LEVEL, type PageContents, SHARED, type Section } from "./contents.ts";
import { declarationsOf, keyOf, membersOf, moduleOf, pathOf } from "./declarations.ts";
import { METHOD_OF } from "./equivalents.ts";
import { type Lookup, isClassLike } from "./markdown.ts";

export interface Item {
  /** The name of a declaration, or the path of a member. */
  readonly name: string;
  readonly declaration: DeclarationReflection;
  /** The first entry point that exports it. Undefined for a member, and for a type that is not exported. */
  readonly entry: string | undefined;
  /** Types have smaller headings, at the end of their section. */
  readonly kind: "member" | "class" | "value" | "type";
}

export interface Placed extends Item {
  readonly section: Section;
  heading: string;
}

export interface Layout {
  readonly items: readonly Item[];
  /** The items that have an entry of their own, in the order of the pages. */
  readonly placed: readonly Placed[];
}

const SECTIONS = CONTENTS.flatMap(({ sections }) => sections);
const KINDS = ["member", "class", "value", "type"];

/** The file of a page, in docs/reference. */
export const fileOf = ({ name }: PageContents): string => `sdk-${name}.md`;

/** The link to a section, or to a heading in it, as GitHub derives it. */
export function addressOf(section: Section, heading = section.title): string {
  const page = CONTENTS.find(({ sections }) => sections.includes(section))!;
  return `${fileOf(page)}#${heading
    .toLowerCase()
    .replace(/[(),.]/g, "")
    .replaceAll(" ", "-")}`;
}

function itemsOf(project: ProjectReflection): Item[] {
  return [...declarationsOf(project)].flatMap(([declaration, entry]): Item[] => {
    const { name } = declaration;
    // Those of the main entry stand for both.
    if (entry === "quorate-client/tiny" && ["connect", "connectShards", "fromEnv"].includes(name)) return [];
    if (!isClassLike(declaration)) {
      const isValue = entry !== undefined && declaration.kindOf([ReflectionKind.Function, ReflectionKind.Variable]);
      return [{ name, declaration, entry, kind: isValue ? "value" : "type" }];
    }
    const members = membersOf(declaration).map((one): Item => ({ name: pathOf(one), declaration: one, entry: undefined, kind: "member" }));
    return [{ name, declaration, entry, kind: "class" }, ...members];
  });
}

function sectionOf({ name, declaration, entry, kind }: Item): Section | undefined {
  const chosen = SECTIONS.find(({ first }) => first?.includes(name));
  if (chosen !== undefined || kind === "member") return chosen;
  if (METHOD_OF.has(name) || LOW_LEVEL.has(name)) return undefined;
  const section = SECTIONS.find(({ modules }) => modules.test(moduleOf(declaration)));
  if (section !== undefined || entry === undefined) return section;
  throw new Error(`${name} has no section: add ${moduleOf(declaration)} to docs/.typedoc/contents.ts`);
}

function rankOf({ name, kind, section: { first = [] } }: Placed): number {
  return first.includes(name) ? first.indexOf(name) : first.length + KINDS.indexOf(kind);
}

/** Assigns the declarations to sections, and gives each a unique heading. */
export function layOut(project: ProjectReflection): Layout {
  const items = itemsOf(project);
  for (const name of [...METHOD_OF.keys(), ...LOW_LEVEL, ...SECTIONS.flatMap(({ first = [] }) => first)])
    if (!items.some((one) => one.name === name)) throw new Error(`docs/.typedoc names ${name}, which the SDK does not have`);
  const placed = items.flatMap((item): Placed[] => {
    const section = sectionOf(item);
    return section === undefined ? [] : [{ ...item, section, heading: item.name }];
  });
  placed.sort((a, b) => SECTIONS.indexOf(a.section) - SECTIONS.indexOf(b.section) || rankOf(a) - rankOf(b));
  // Anchors ignore case and dots, so `QueueState` would have that of `Queue.state`.
  const taken = new Set(SECTIONS.map((section) => addressOf(section)));
  for (const one of placed) {
    if (taken.has(addressOf(one.section, one.heading))) one.heading += one.kind === "value" ? " (value)" : " (type)";
    const address = addressOf(one.section, one.heading);
    if (taken.has(address)) throw new Error(`two declarations have the address ${address}`);
    taken.add(address);
    const methods = one.kind === "class" ? membersOf(one.declaration) : [];
    for (const method of methods) taken.add(addressOf(one.section, pathOf(method)));
  }
  return { items, placed };
}

/** The same for a property and the copies of it in derived types. */
function identityOf(field: DeclarationReflection): string {
  return [
    keyOf(field),
    field.sources?.[0]?.line,
    String(field.type).replace(/^undefined \| | \| undefined$/, ""),
    describe(commentOf(field)),
  ].join(" ");
}

/** Resolves references from one page. */
export function lookupFor(page: PageContents, { items, placed }: Layout): Lookup {
  const byKey = new Map(placed.filter(({ kind }) => kind !== "member").map((one) => [keyOf(one.declaration), one]));
  // A property is described by a type that a section lists first, else by the one that declares it, else by the first that inherits it.
  const preferred = new Set(SECTIONS.flatMap(({ first = [] }) => first));
  const rank = ({ parent, flags }: DeclarationReflection): number => (preferred.has(parent!.name) ? 0 : flags.isInherited ? 2 : 1);
  const fields = placed
    .filter(({ kind, section }) => kind === "type" && (section === SHARED || page.sections.includes(section)))
    .flatMap(({ declaration }) => membersOf(declaration))
    .toSorted((a, b) => rank(a) - rank(b));
  const owners = new Map(fields.toReversed().map((field) => [identityOf(field), field.parent as DeclarationReflection]));
  return {
    address(declaration) {
      const target = byKey.get(keyOf(declaration));
      return target && addressOf(target.section, target.heading).replace(fileOf(page), "");
    },
    find: (name) => items.find((one) => one.name === name)!.declaration,
    isElsewhere: (member) => METHOD_OF.has(pathOf(member)) || placed.some(({ declaration }) => declaration === member),
    ownerOf: (field) => owners.get(identityOf(field)),
  };
}

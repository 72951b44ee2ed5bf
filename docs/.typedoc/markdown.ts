/** Renders one declaration as Markdown that GitHub and VitePress display alike. */
// oxlint-disable typescript/no-redundant-type-constituents -- the types of TypeDoc are unknown until it is installed here
import { format } from "oxfmt";
import {
  type Comment,
  type CommentDisplayPart,
  type DeclarationReflection,
  type Reflection,
  ReflectionKind,
  type SignatureReflection,
  type SomeType,
  type TypeParameterReflection,
} from "typedoc";
import { mentionedBy } from "./declarations.ts";

/** Returns the address of a declaration in the reference, if it has one. */
export type Addresses = (declaration: DeclarationReflection) => string | undefined;

/** VitePress reads `<` as a tag, and two braces as an expression. */
const escaped = (text: string): string => text.replaceAll("<", "&lt;").replaceAll("{{", "{&#8203;{");

function prose(parts: readonly CommentDisplayPart[] = []): string {
  const texts = parts.map(({ kind, text }) => (kind === "text" ? escaped(text) : kind === "code" ? text : `\`${text}\``));
  // A sample in a comment is a fragment, and is not compiled like those of the manual.
  return texts.join("").replaceAll("```ts\n", "```typescript\n").trim();
}

const TAG_LABELS: Readonly<Record<string, string>> = { "@returns": "Returns", "@throws": "Throws", "@deprecated": "Deprecated" };

function paragraphs(comment: Comment | undefined): string[] {
  const tags = (comment?.blockTags ?? []).map(({ tag, content }) => `**${TAG_LABELS[tag] ?? tag.slice(1)}:** ${prose(content)}`);
  return [prose(comment?.summary), ...tags].filter((text) => text !== "");
}

function typeParameters(list: readonly TypeParameterReflection[] = []): string {
  const texts = list.map(
    ({ name, type, default: preset }) => `${name}${type ? ` extends ${String(type)}` : ""}${preset ? ` = ${String(preset)}` : ""}`,
  );
  return texts.length === 0 ? "" : `<${texts.join(", ")}>`;
}

/** TypeDoc's name for a parameter that is destructured. */
const readable = (text: string): string => text.replaceAll("__namedParameters", "options");

function callOf({ parameters = [], typeParameters: generics, type }: SignatureReflection): string {
  const texts = parameters.map(({ name, flags, type: of, defaultValue }) => {
    if (defaultValue !== undefined && /^(\d|"|true|false)/.test(defaultValue)) return `${name}: ${String(of)} = ${defaultValue}`;
    return `${flags.isRest ? "..." : ""}${name}${flags.isOptional || defaultValue !== undefined ? "?" : ""}: ${String(of)}`;
  });
  return `${typeParameters(generics)}(${texts.join(", ")}): ${String(type)}`;
}

/** A block of code, wrapped to the width of the site. */
async function block(code: string, edit = (text: string) => text): Promise<string> {
  const formatted = await format("signature.d.ts", readable(code), { printWidth: 84 });
  return `\`\`\`typescript\n${edit(formatted.errors.length === 0 ? formatted.code : readable(code)).trim()}\n\`\`\``;
}

function links(part: Reflection, addresses: Addresses): Map<string, string> {
  return new Map([...mentionedBy(part)].flatMap((one) => (addresses(one) === undefined ? [] : [[one.name, addresses(one)!] as const])));
}

/** Code blocks cannot contain links, so they follow the description. */
function seeAlso(part: Reflection, addresses: Addresses): string[] {
  const list = [...links(part, addresses)].map(([name, address]) => `[${name}](${address})`);
  return list.length === 0 ? [] : [`Types: ${list.join(", ")}`];
}

/** The comments inside an inline object type, which its code does not show. */
function nestedComments(type: SomeType | undefined): string {
  if (type?.type === "union" || type?.type === "intersection") return type.types.map(nestedComments).filter(Boolean).join("\n");
  if (type?.type !== "reflection") return "";
  const described = (type.declaration.children ?? []).filter((field) => descriptionOf(field) !== "");
  return described.map((field) => `- \`${field.name}\`: ${descriptionOf(field)}`).join("\n");
}

/** The comment of a property, on one line. TypeDoc attaches that of a getter or a function to its signature. */
function descriptionOf({ comment, getSignature, signatures, type }: DeclarationReflection): string {
  const [call] = (type?.type === "reflection" ? type.declaration.signatures : signatures) ?? [];
  return paragraphs(comment ?? getSignature?.comment ?? call?.comment)
    .join(" ")
    .replace(/\s+/g, " ");
}

/** @param name as it is called, such as `new Queue` */
async function signature(one: SignatureReflection, name: string, addresses: Addresses): Promise<string[]> {
  const placeholder = "_".repeat(Math.max(1, name.length - "function ".length));
  const described = (one.parameters ?? []).filter(({ comment }) => prose(comment?.summary) !== "");
  return [
    await block(`function ${placeholder}${callOf(one)};`, (text) => text.replace(`function ${placeholder}`, () => name)),
    ...paragraphs(one.comment ?? one.parent.comment),
    described.map(({ name: parameter, comment }) => `- \`${readable(parameter)}\`: ${prose(comment!.summary)}`).join("\n"),
    nestedComments(one.type),
    ...seeAlso(one, addresses),
  ];
}

/** A table of properties. A sentence of their JSDoc that begins with "Default" gets its own column. */
function table(fields: readonly DeclarationReflection[], addresses: Addresses): string {
  if (fields.length === 0) return "";
  const rows = fields.map((field) => {
    const { name, flags, type, getSignature } = field;
    const code = readable(String(type ?? getSignature?.type));
    const shown = flags.isOptional ? code.replace(/^undefined \| | \| undefined$/, "") : code;
    const linked = links(field, addresses);
    const html = escaped(shown)
      .replace(/[[\]_*`]/g, "\\$&")
      .replace(/\b[A-Z]\w+/g, (word) => (linked.has(word) ? `[${word}](${linked.get(word)})` : word));
    const text = descriptionOf(field);
    const [sentence = "", preset = ""] = /(?<=^|\. )Default:? (.+?)\.(?: |$)/.exec(text) ?? [];
    const cells = [`\`${name}${flags.isOptional ? "?" : ""}\``, linked.size === 0 ? `\`${shown}\`` : `<code>${html}</code>`];
    return [...cells, preset, text.replace(sentence, "").trim()].map((cell) => cell.replaceAll("|", "\\|"));
  });
  const hasDefaults = rows.some(([, , preset]) => preset !== "");
  return [["Property", "Type", "Default", "Description"], Array<string>(4).fill("---"), ...rows]
    .map((cells) => `| ${(hasDefaults ? cells : cells.toSpliced(2, 1)).join(" | ")} |`)
    .join("\n");
}

/** A getter that returns an object of functions, such as `q.services`, is too large for a table. */
const isNamespace = ({ getSignature }: DeclarationReflection): boolean => getSignature?.type?.type === "reflection";

async function members(owner: DeclarationReflection, addresses: Addresses): Promise<string[]> {
  const isClass = owner.kindOf(ReflectionKind.Class);
  // What a class inherits is listed under its base class. Options are listed in full.
  const own = (owner.children ?? []).filter(({ flags }) => !(isClass && flags.isInherited));
  const fields = own.filter((one) => one.signatures === undefined && !isNamespace(one));
  const parts = [table(fields, addresses)];
  for (const member of own.filter((one) => !fields.includes(one))) {
    const isConstructor = member.kindOf(ReflectionKind.Constructor);
    // Objects without a documented constructor are returned by functions.
    if (isConstructor && !member.signatures?.some(({ comment }) => prose(comment?.summary) !== "")) continue;
    const name = member.name.replace(/^\[(\w+)\]$/, "[Symbol.$1]");
    const qualified = isConstructor ? `new ${owner.name}` : `${owner.name}${name.startsWith("[") ? "" : "."}${name}`;
    parts.push(`#### \`${qualified}\``);
    const called = isConstructor ? qualified : `${member.flags.isStatic ? "static " : ""}${name}`;
    for (const one of [...(member.signatures ?? []), ...(member.getSignature ? [member.getSignature] : [])])
      parts.push(...(await signature(one, one === member.getSignature ? `get ${name}` : called, addresses)));
  }
  return parts;
}

/** @param note says where the declaration is imported from */
export async function renderDeclaration(declaration: DeclarationReflection, note: string, addresses: Addresses): Promise<string> {
  const { name, comment, type, signatures = [], extendedTypes = [] } = declaration;
  const parts = [note];
  const generic = `${name}${typeParameters(declaration.typeParameters)}`;
  if (declaration.kindOf(ReflectionKind.Function)) {
    for (const one of signatures) parts.push(...(await signature(one, `function ${name}`, addresses)));
  } else if (type !== undefined) {
    const code = declaration.kindOf(ReflectionKind.Variable) ? `const ${name}: ${String(type)};` : `type ${generic} = ${String(type)};`;
    parts.push(await block(code), ...paragraphs(comment), nestedComments(type), ...seeAlso(declaration, addresses));
  } else {
    const isClass = declaration.kindOf(ReflectionKind.Class);
    const base = isClass && extendedTypes.length > 0 ? ` extends ${extendedTypes.join(", ")}` : "";
    if (isClass || generic !== name) parts.push(`\`\`\`typescript\n${isClass ? "class" : "interface"} ${generic}${base}\n\`\`\``);
    parts.push(...paragraphs(comment));
    const [parent] = base === "" ? [] : mentionedBy(extendedTypes[0]);
    if (parent !== undefined && addresses(parent) !== undefined)
      parts.push(`It also has the members of [${parent.name}](${addresses(parent)}).`);
    for (const one of signatures) parts.push(...(await signature(one, name, addresses)));
    for (const { parameters, type: value } of declaration.indexSignatures ?? [])
      parts.push(await block(`type ${generic} = Record<${String(parameters![0]!.type)}, ${String(value)}>;`));
    parts.push(...(await members(declaration, addresses)));
  }
  return parts.filter((part) => part !== "").join("\n\n");
}

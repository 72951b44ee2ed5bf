/** Turns JSDoc into Markdown. */
// oxlint-disable typescript/no-redundant-type-constituents -- the types of TypeDoc are unknown until it is installed here
import type { Comment, CommentDisplayPart, DeclarationReflection, SignatureReflection } from "typedoc";
import { signaturesOf } from "./declarations.ts";
import { METHOD_OF } from "./equivalents.ts";

/** VitePress reads `<` as a tag, and two braces as an expression. */
export const escaped = (text: string): string => text.replaceAll("<", "&lt;").replaceAll("{{", "{&#8203;{");

/** Replaces the name of a function with that of its method. A single word, such as `enqueue`, may mean something else, and is kept. */
const withMethods = (code: string): string => code.replace(/(?<=^`)[a-z]+[A-Z]\w+(?=`$)/, (name) => METHOD_OF.get(name) ?? name);

function prose(parts: readonly CommentDisplayPart[] = []): string {
  const texts = parts.map(({ kind, text }) => (kind === "text" ? escaped(text) : kind === "code" ? withMethods(text) : `\`${text}\``));
  return texts
    .join("")
    .replace(/\s*\n(?![\n-])/g, (space) => (space.includes("\n\n") ? space : " "))
    .trim();
}

/** TypeDoc attaches the comment of a getter or a function to its signature. */
export const commentOf = (one: DeclarationReflection): Comment | undefined =>
  one.comment ?? one.getSignature?.comment ?? signaturesOf(one)[0]?.comment;

/** The text before the tags. */
export const summaryOf = (comment: Comment | undefined): string => prose(comment?.summary);

const sentence = (start: string, text: string): string => (text === "" ? "" : `${start} ${text.replace(/\.$/, "")}.`);

/** Describes a declaration. Given the comments of a method and its function, it takes each part from the one that says more. */
export function describe(...comments: readonly (Comment | undefined)[]): string {
  const longest = (read: (comment: Comment | undefined) => string): string =>
    comments.map(read).toSorted((a, b) => b.length - a.length)[0]!;
  const tag = (name: `@${string}`): string => longest((comment) => prose(comment?.getTag(name)?.content));
  // The index says once that errors are of this class, and that any call can fail with `badField`.
  const errors = tag("@throws")
    .replace(/^QuorateError ?/, "")
    .replace(/(^|[,;] )`?badField`?(?=$|;)/, "")
    .replace(/^; /, "");
  return [longest(summaryOf), sentence("Returns", tag("@returns")), sentence("**Throws**", errors)].filter(Boolean).join(" ");
}

/** A sentence for each parameter that has a comment, in this signature or in that of the equivalent function. */
export function parameterNotes({ parameters = [] }: SignatureReflection, equivalent?: SignatureReflection): string[] {
  return parameters.flatMap(({ name, comment }) => {
    const text = summaryOf(comment) || summaryOf(equivalent?.parameters?.find((one) => one.name === name)?.comment);
    return sentence(`\`${name}\`:`, text) || [];
  });
}

/** The code blocks of the `@example` tags. */
export const examplesOf = (comment: Comment | undefined): string[] =>
  (comment?.getTags("@example") ?? []).map(({ content }) =>
    content
      .map(({ text }) => text)
      .join("")
      .trim(),
  );

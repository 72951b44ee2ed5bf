/** Values in YAML, JSON, XML and HTML. */
import { type Scalar, parseAllDocuments, visit } from "yaml";
import { BEGIN, type Insert, MARK, Refusal, plainOnly, textOf } from "./inserted.ts";

/** Text without quotes that is read as it is written, wherever it stands. */
const PLAIN_YAML = /^[\p{L}\p{N}_./@+-]*[\p{L}\p{N}]$/u;

/** JSON that is YAML too: readers of YAML 1.1 take some of these characters for line breaks, or refuse them. */
const jsonText = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/[\x7f-\x9f\u2028\u2029\ufeff]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * The parser says where scalars begin and end, whatever their quotes are. One that is only a value keeps the type of the value; otherwise it
 * is text.
 */
export const intoYaml: Insert = (text, values) => {
  let written = "";
  let from = 0;
  const rest = (part: string): string =>
    part.replaceAll(MARK, (_, number: string) => plainOnly(values[Number(number)], "are not safe in comments, tags and anchors"));
  const filled = (source: string, isPlain: boolean): string => {
    const [mark, number] = [...source.matchAll(MARK)][0]!;
    if (isPlain && mark === source) return jsonText(values[Number(number)]);
    const whole = source.replaceAll(MARK, (_, one: string) => textOf(values[Number(one)]));
    return isPlain && PLAIN_YAML.test(whole) ? whole : jsonText(whole);
  };
  const scalar = (node: Scalar): void => {
    const source = node.type === "PLAIN" ? node.source! : String(node.value);
    if (!source.includes(BEGIN)) return;
    const [begin, end] = node.range!;
    const line = text.slice(begin, end).endsWith("\n") ? "\n" : ""; // of a block
    written += rest(text.slice(from, begin)) + filled(source, node.type === "PLAIN") + line;
    from = end;
  };
  for (const document of parseAllDocuments(text, { uniqueKeys: false })) {
    if (document.errors[0] !== undefined) throw new SyntaxError(document.errors[0].message);
    visit(document, { Scalar: (_, node) => scalar(node) });
  }
  return written + rest(text.slice(from));
};

/** Every JSON file is one of YAML. */
export const intoJson: Insert = (text, values) => {
  const written = intoYaml(text, values);
  JSON.parse(written);
  return written;
};

/** Comments, CDATA, processing instructions, scripts and styles, and tags. */
const MARKUP =
  /<!--[^]*?-->|<!\[CDATA\[[^]*?\]\]>|<\?[^]*?\?>|<(script|style)\b[^]*?<\/\1\s*>|<\/?[^\s<>"'](?:"[^"]*"|'[^']*'|[^<>"'])*>/gi;
/** The value of an attribute that is no program. */
const ATTRIBUTE = /(?<=\s(?!on)[^\s=<>"']+\s*=\s*)(?:"[^"]*"|'[^']*')/gi;
const ENTITIES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#39;" };

/** In text and in attributes with quotes, entities can stand for every character. */
export const intoMarkup: Insert = (text, values) => {
  const escaped = (part: string): string => part.replaceAll(MARK, (_, number: string) => entitiesFor(values[Number(number)]));
  const strict = (part: string): string =>
    part.replaceAll(MARK, (_, number: string) =>
      plainOnly(values[Number(number)], "are only safe in text, and in attributes with quotes around them"),
    );
  let written = "";
  let from = 0;
  for (const { index, 0: part } of text.matchAll(MARKUP)) {
    const isTag = /^<[^!?]/.test(part) && !/^<(script|style)\b/i.test(part);
    written += escaped(text.slice(from, index)) + strict(isTag ? part.replaceAll(ATTRIBUTE, escaped) : part);
    from = index + part.length;
  }
  return written + escaped(text.slice(from));
};

function entitiesFor(value: unknown): string {
  const text = textOf(value);
  // oxlint-disable-next-line no-control-regex
  if (/[\0-\x08\x0b\x0c\x0e-\x1f]/.test(text)) throw new Refusal(value, "has a control character that XML does not allow");
  if (/^\s*(javascript|vbscript|data):/i.test(text)) throw new Refusal(value, "is a program for browsers if it stands in a link");
  return text.replaceAll(/[&<>"']/g, (one) => ENTITIES[one]!).replaceAll(/[\t\n\r]/g, (one) => `&#${one.charCodeAt(0)};`);
}

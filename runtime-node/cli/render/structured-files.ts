/** Escaping for YAML, JSON, XML and HTML. */
import { LineCounter, type Scalar, parseAllDocuments, visit } from "yaml";
import { BEGIN, type Insert, MARK, UnsafeValueError, plainOnly, replaceMarks, scalarText, writeAt } from "./escaping.ts";
import { JsonText } from "./json-text.ts";
import { TemplateError } from "./template-errors.ts";

/** Text that is safe without quotes in any position. */
const PLAIN_YAML = /^[\p{L}\p{N}_./@+-]*[\p{L}\p{N}]$/u;

/** JSON that is also valid YAML: YAML 1.1 parsers treat some of these characters as line breaks, or reject them. */
const jsonText = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/[\x7f-\x9f\u2028\u2029\ufeff]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * Uses the parser to locate scalars in any quoting style. A scalar that consists of a single value keeps its type; others become strings.
 * @param language for messages
 * @param whole writes a value that is a whole scalar
 */
function intoScalars(text: string, values: readonly unknown[], language: string, whole: (value: unknown) => string): string {
  let written = "";
  let from = 0;
  const rest = (part: string): string =>
    replaceMarks(part, values, (value) => plainOnly(value, "are not safe in comments, tags and anchors"));
  const filled = (source: string, isPlain: boolean): string => {
    const [mark, number] = [...source.matchAll(MARK)][0]!;
    if (isPlain && mark === source) return writeAt(values, Number(number), whole);
    const joined = replaceMarks(source, values, scalarText);
    return isPlain && PLAIN_YAML.test(joined) ? joined : jsonText(joined);
  };
  const scalar = (node: Scalar): void => {
    const source = node.type === "PLAIN" ? node.source! : String(node.value);
    if (!source.includes(BEGIN)) return;
    const [begin, end] = node.range!;
    const line = text.slice(begin, end).endsWith("\n") ? "\n" : ""; // block scalar
    written += rest(text.slice(from, begin)) + filled(source, node.type === "PLAIN") + line;
    from = end;
  };
  const lineCounter = new LineCounter();
  for (const document of parseAllDocuments(text, { uniqueKeys: false, prettyErrors: false, lineCounter })) {
    const [error] = document.errors;
    if (error !== undefined) throw errSyntax(language, `${error.code} in its line ${lineCounter.linePos(error.pos[0]).line}`);
    visit(document, { Scalar: (_, node) => scalar(node) });
  }
  return written + rest(text.slice(from));
}

/** The messages of parsers quote the text, and so its values. @param detail quotes nothing */
function errSyntax(language: string, detail: string | undefined): TemplateError {
  const advice = "Check the punctuation of the template, or look at the result with --as text --dry-run";
  return new TemplateError(`the result is not valid ${language}${detail === undefined ? "" : ` (${detail})`}. ${advice}`);
}

/** The result of the filter `json` is written on one line, because further lines would need the indentation of their position. */
export const intoYaml: Insert = (text, values) =>
  intoScalars(text, values, "YAML", (value) => jsonText(value instanceof JsonText ? value.decoded() : value));

/** JSON is a subset of YAML. */
export const intoJson: Insert = (text, values) => {
  const written = intoScalars(text, values, "JSON", (value) => (value instanceof JsonText ? scalarText(value) : jsonText(value)));
  try {
    JSON.parse(written);
  } catch (error) {
    throw errSyntax("JSON", /\(line \d+ column \d+\)$/.exec((error as Error).message)?.[0].slice(1, -1));
  }
  return written;
};

/** Comments, CDATA, processing instructions, scripts and styles, and tags. */
const MARKUP =
  /<!--[^]*?-->|<!\[CDATA\[[^]*?\]\]>|<\?[^]*?\?>|<(script|style)\b[^]*?<\/\1\s*>|<\/?[^\s<>"'](?:"[^"]*"|'[^']*'|[^<>"'])*>/gi;
/** A quoted attribute value, except for event handlers. */
const ATTRIBUTE = /(?<=\s(?!on)[^\s=<>"']+\s*=\s*)(?:"[^"]*"|'[^']*')/gi;
const ENTITIES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#39;" };

/** In text and in attributes with quotes, entities can stand for every character. */
export const intoMarkup: Insert = (text, values) => {
  const escaped = (part: string): string => replaceMarks(part, values, entitiesFor);
  const strict = (part: string): string =>
    replaceMarks(part, values, (value) => plainOnly(value, "are only safe in text, and in attributes with quotes around them"));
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
  const text = scalarText(value);
  // oxlint-disable-next-line no-control-regex
  if (/[\0-\x08\x0b\x0c\x0e-\x1f]/.test(text)) throw new UnsafeValueError(value, "has a control character that XML does not allow");
  if (/^\s*(javascript|vbscript|data):/i.test(text)) throw new UnsafeValueError(value, "would run as a script if used in a link");
  return text.replaceAll(/[&<>"']/g, (one) => ENTITIES[one]!).replaceAll(/[\t\n\r]/g, (one) => `&#${one.charCodeAt(0)};`);
}

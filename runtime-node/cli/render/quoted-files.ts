/** Escaping for formats with quoted words: nginx, HAProxy, shell, .env and TOML. */
import { parseExactly } from "../../../core/exact-json.ts";
import { BEGIN, END, type Insert, UnsafeValueError, plainOnly, scalarText, writeAt } from "./escaping.ts";
import { JsonText } from "./json-text.ts";

interface QuotingContext {
  /** The enclosing quote, `#` in a comment, or empty. */
  readonly inside: "" | '"' | "'" | "#";
  /** The first two characters of the current word before the value. */
  readonly word: string;
  /** Whether that word has an opening parenthesis before the value. */
  readonly hasParenthesis: boolean;
  /** The character after the value; empty at the end of the file. */
  readonly next: string;
  /** Whether `unclear` has not occurred yet. */
  readonly isClear: boolean;
}

interface Language {
  /** Word separators. */
  readonly between: RegExp;
  /** These begin a quote or a comment only where a word begins. Elsewhere they are ordinary characters. */
  readonly onlyFirst: string;
  /** Quotes in which a backslash has a meaning. */
  readonly escapes: string;
  /** After a match, the quoting context can no longer be determined. */
  readonly unclear?: RegExp;
  /** Escapes a value outside comments. @throws UnsafeValueError */
  write(value: unknown, context: QuotingContext): string;
}

/** Never looks at what it has written, because that would copy all of it for each value. */
function inserter({ between, onlyFirst, escapes, unclear, write }: Language): Insert {
  return (text, values) => {
    const clearUntil = unclear === undefined ? -1 : text.search(unclear);
    let written = "";
    /** The template's text is in `written` up to here. */
    let copied = 0;
    let [word, hasParenthesis] = ["", false];
    let inside: QuotingContext["inside"] = "";
    const extendWord = (part: string): void => {
      if (word.length < 2) word = (word + part).slice(0, 2);
      hasParenthesis ||= part.includes("(");
    };
    const valueAt = (begin: number, escape: (value: unknown) => string): string =>
      writeAt(values, Number(text.slice(begin + 1, text.indexOf(END, begin))), escape);
    for (let at = 0; at < text.length; at++) {
      const char = text[at]!;
      if (char === BEGIN) {
        const end = text.indexOf(END, at);
        const context = { inside, word, hasParenthesis, next: text.charAt(end + 1), isClear: clearUntil < 0 || at < clearUntil };
        const escaped = valueAt(at, inside === "#" ? inComment : (value) => write(value, context));
        extendWord(escaped);
        written += text.slice(copied, at) + escaped;
        [at, copied] = [end, end + 1];
        continue;
      }
      const isFirst = word === "";
      extendWord(char);
      if (char === "\\" && inside !== "#" && (inside === "" || escapes.includes(inside))) {
        if (text[++at] === BEGIN) valueAt(at, afterBackslash);
        extendWord(text.charAt(at));
      } else if (inside === "#") {
        if (char === "\n") [inside, word, hasParenthesis] = ["", "", false];
      } else if (inside !== "") {
        if (char === inside) inside = "";
      } else if (between.test(char)) [word, hasParenthesis] = ["", false];
      else if ((char === '"' || char === "'" || char === "#") && (isFirst || !onlyFirst.includes(char))) inside = char;
    }
    return written + text.slice(copied);
  };
}

function afterBackslash(value: unknown): never {
  throw new UnsafeValueError(value, "comes after a backslash");
}

function inComment(value: unknown): string {
  const text = scalarText(value);
  if (/[\r\n\0]/.test(text)) throw new UnsafeValueError(value, "has a line break, which would end the comment");
  return text;
}

/** Writes text in quotes, with a backslash before some characters. */
const withBackslashes = (text: string, special: RegExp): string => text.replaceAll(special, "\\$&");

function refuse(value: unknown, text: string, characters: RegExp, why: string): void {
  if (characters.test(text)) throw new UnsafeValueError(value, why);
}

/** Proxies copy quoted text into headers and health check requests, where a line break would allow injection. */
function refuseLineBreaks(value: unknown, text: string): void {
  refuse(value, text, /\0/, "has a zero byte");
  refuse(value, text, /[\r\n]/, "has a line break, which could begin another header");
}

export const intoNginx: Insert = inserter({
  between: /[\s;{}]/,
  onlyFirst: "\"'#",
  escapes: "\"'",
  write(value, { inside, word }) {
    const text = scalarText(value);
    refuse(value, text, /\$/, "has a dollar sign, which begins a variable of nginx even in quotes");
    refuseLineBreaks(value, text);
    if (/^["']?$/.test(word)) refuse(value, text, /^~/, "begins with ~, which makes it a regular expression");
    return inside === "" ? plainOnly(value, "nginx needs quotes for") : withBackslashes(text, /[\\"']/g);
  },
});

export const intoHaproxy: Insert = inserter({
  between: /\s/,
  onlyFirst: "",
  escapes: '"',
  write(value, { inside, word, hasParenthesis }) {
    const text = scalarText(value);
    refuse(value, text, /%/, "has a percent sign, which begins a variable of HAProxy even in quotes");
    refuseLineBreaks(value, text);
    if (word === "") refuse(value, text, /^-/, "begins with -, which makes it an option");
    if (hasParenthesis) {
      refuse(value, text, /,/, "has a comma, which begins another argument");
      return plainOnly(value, "are not safe between parentheses");
    }
    if (inside === "") return plainOnly(value, "HAProxy needs quotes for");
    if (inside === '"') return withBackslashes(text, /[\\"$]/g);
    refuse(value, text, /'/, "has a single quote: put double quotes around it");
    return text;
  },
});

export const intoShell: Insert = inserter({
  between: /[\s;&|()<>]/,
  onlyFirst: "#",
  escapes: '"',
  // Here-documents, and substitutions that have quotes, values or further substitutions in them.
  unclear: new RegExp(`<<|\`|\\$'|\\(\\(|\\$\\((?![^()"'\`\\\\#${BEGIN}]*\\))|\\$\\{(?!\\w+\\})`),
  write(value, { inside, isClear }) {
    const text = scalarText(value);
    refuse(value, text, /\0/, "has a zero byte");
    if (!isClear) return plainOnly(value, "are not safe after a here-document or substitution: write it to an .env file, and read that");
    if (inside === '"') return text.replaceAll(/[\\"$`]/g, "\\$&");
    const quoted = text.replaceAll("'", "'\\''");
    return inside === "'" ? quoted : /^[\w./:@%+,=-]+$/.test(text) ? text : `'${quoted}'`;
  },
});

/** Shells, systemd, Node and Docker Compose read such files, each with its own escapes. This uses none. */
export const intoVariables: Insert = inserter({
  between: /[\s=]/,
  onlyFirst: "\"'#",
  escapes: '"',
  write(value, { inside, word, next }) {
    const text = scalarText(value);
    const fits = { '"': !/["\\$`\r\0]/.test(text), "'": !/['\r\0]|\\\\|\\$/.test(text) };
    if (inside === '"' || inside === "'") {
      if (fits[inside]) return text;
      throw new UnsafeValueError(value, `has characters that not every program reads alike between ${inside}`);
    }
    if (word !== "" || !/^\s?$/.test(next)) return plainOnly(value, "need quotes around the whole value");
    if (/^[\w./:@%+,=-]*$/.test(text)) return text;
    const quote = fits["'"] ? "'" : '"';
    if (fits[quote]) return quote + text + quote;
    throw new UnsafeValueError(value, "has characters that not every program reads alike, whatever the quotes are");
  },
});

export const intoToml: Insert = inserter({
  between: /[\s=[\],{}]/,
  onlyFirst: "",
  escapes: '"',
  write(value, { inside, word, next }) {
    if (inside === "" && word === "" && /^[\s,\]}]?$/.test(next)) return tomlValue(dataIn(value), value);
    const text = scalarText(value);
    if (inside === "") return plainOnly(value, "TOML needs quotes for");
    if (inside === '"') return tomlValue(text, value).slice(1, -1);
    // oxlint-disable-next-line no-control-regex
    refuse(value, text, /['\0-\x08\x0a-\x1f\x7f]/, "has a single quote or a control character: put double quotes around it");
    return text;
  },
});

/** A value as plain JSON data. An object from the filter `json` stays text: JSON objects are not TOML, and programs read them from strings. */
function dataIn(value: unknown): unknown {
  return value instanceof JsonText && !scalarText(value).startsWith("{") ? value.decoded() : parseExactly(JSON.stringify(value));
}

/** Writes JSON data on one line, with objects as inline tables. @param whole the value to name in errors @throws UnsafeValueError */
function tomlValue(data: unknown, whole: unknown): string {
  if (data === null) throw new UnsafeValueError(whole, "contains null, which TOML does not have");
  if (Array.isArray(data)) return `[${data.map((item) => tomlValue(item, whole)).join(",")}]`;
  if (typeof data === "string") refuse(whole, data, /\p{Surrogate}/u, "has an unpaired surrogate, which TOML does not allow");
  const json = JSON.stringify(data);
  if (!json.startsWith("{")) return json.replaceAll("\x7f", "\\u007f");
  const fields = Object.entries(data as object).map(([name, field]) => `${tomlValue(name, whole)} = ${tomlValue(field, whole)}`);
  return fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`;
}

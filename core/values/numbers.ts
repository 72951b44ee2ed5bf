/** The numbers of a JSON text that a number of JavaScript would change. Readers get them as strings. */

/** The digits that programs print for a floating-point number. They differ in the last one, and mean the same number. */
const FLOAT_DIGITS = 17;
/** The highest precision that `toExponential` accepts. */
const PRECISION_MAX = 101;

const NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const NAME_OR_SCALAR = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|-?\d[\d.eE+-]*/g;

/** The start of a number with 16 digits before its point, with 18 in all, or with three in its exponent. May also match in a string. */
const LONG_NUMBER = /(?:^|[:,[])\s*-?(?:\d{16}|(?:0\.0*)?[1-9][\d.]{17}\d|0\.0*[1-9]\d{17}|0\.0{200}|[\d.]+e[+-]?\d{3})/i;

/** Whether a JSON text may have a number that `losesDigits`, or an integer beyond 2^53. Much faster than looking at each number. */
export const mayHaveLongNumber = (json: string): boolean => LONG_NUMBER.test(json);

/** Whether a text is a number that `Number` would round. It never is if JavaScript, or another program's floating-point type, wrote it. */
export function losesDigits(text: string): boolean {
  const parts = NUMBER.exec(text);
  if (parts === null) return false;
  const number = Number(text);
  if (String(number) === text) return false;
  if (parts[1] === undefined && parts[2] === undefined) return !Number.isSafeInteger(number);
  const digits = significantDigits(text);
  if (number === 0 || !Number.isFinite(number)) return digits !== "";
  if (digits.length <= FLOAT_DIGITS) return false;
  // A format such as %.20f prints more digits of a floating-point number.
  return digits.length > PRECISION_MAX || significantDigits(number.toExponential(digits.length - 1)) !== digits;
}

function significantDigits(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/\.|e.*/gi, ""))?.[0] ?? "";
}

/** Puts quotes around the numbers that would be rounded. @param json must be valid */
export function quoteLongNumbers(json: string): string {
  return mayHaveLongNumber(json) ? json.replace(STRING_OR_NUMBER, (token) => (losesDigits(token) ? `"${token}"` : token)) : json;
}

/**
 * Gives the numbers that an update has not changed their stored form again: a long ID loses the quotes that reading added, and `1.10` keeps
 * its zero. They are recognized by their value and the name before them, so that they may move within a list.
 * @param updated and `stored` must be valid JSON
 */
export function restoreNumbers(updated: string, stored: string): string {
  const storedForms = new Map<string, string[]>();
  replaceNumbers(stored, (id, token) => {
    if (!storedForms.get(id)?.push(token)) storedForms.set(id, [token]);
    return token;
  });
  for (const forms of storedForms.values()) forms.reverse();
  return replaceNumbers(updated, (id, token) => {
    const storedForm = storedForms.get(id)?.pop();
    return storedForm === undefined || storedForm.startsWith('"') ? token : storedForm;
  });
}

/** Replaces numbers, and strings that may have been read from one. @param replace gets an ID that is the same for all forms of a number */
function replaceNumbers(json: string, replace: (id: string, token: string) => string): string {
  let name: unknown = "";
  return json.replace(NAME_OR_SCALAR, (token, quoted: string | undefined, colon: string | undefined) => {
    if (colon !== undefined) name = JSON.parse(quoted!);
    const text = quoted?.slice(1, -1) ?? token;
    const isLong = losesDigits(text) || /^-?\d{16,}$/.test(text);
    if (colon !== undefined || (quoted !== undefined && !isLong)) return token;
    return replace(`${isLong ? text : Number(text)} ${name as string}`, token);
  });
}

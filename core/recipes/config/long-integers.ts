/** Readers get an integer that JavaScript would round, such as an ID of 18 digits, as a string. That is how a `.env` file stores it too. */

const MANY_DIGITS = /\d{16}/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const LONG_INTEGER = /^-?\d{16,}$/;

/** Whether a number would print other digits. It never does if JavaScript wrote it, so those are read back as numbers. */
export function losesDigits(text: string): boolean {
  return LONG_INTEGER.test(text) && String(Number(text)) !== text;
}

/** Like `losesDigits`, for a schema, which may also convert the number to a bigint. */
function losesDigitsOrValue(text: string): boolean {
  return losesDigits(text) || (LONG_INTEGER.test(text) && BigInt(Number(text)) !== BigInt(text));
}

/** Puts quotes around the integers that would be rounded. Text that is not JSON is unchanged. */
export function quoteLongIntegers<Text extends string>(json: Text): Text {
  return replaceLongIntegers(json, (digits) => (losesDigits(digits) ? `"${digits}"` : digits));
}

/** Replaces the integers whose digits or value a number would change. Text that is not JSON is unchanged. */
export function replaceLongIntegers<Text extends string>(json: Text, replace: (digits: string, offset: number) => string): Text {
  if (!MANY_DIGITS.test(json)) return json;
  try {
    JSON.parse(json);
  } catch {
    return json;
  }
  return json.replace(STRING_OR_NUMBER, (token: string, offset: number) =>
    losesDigitsOrValue(token) ? replace(token, offset) : token,
  ) as Text;
}

/** For a reader that accepts only a number, which may be a limit such as 2^63 - 1 rather than an ID. @param source names the value */
export function roundingWarning(source: string): string {
  return `${source} has an integer that is too long for a number, and is rounded. If it is an ID, read it as a string`;
}

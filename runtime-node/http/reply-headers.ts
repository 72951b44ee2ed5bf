/** What all who write the headers of a reply themselves need. */

/** What Node refuses in the value of a header. It could begin another header. */
const BROKEN_VALUE = /[^\t\x20-\x7e\x80-\xff]/;

/** Whether a text can be the value of a header. */
export const isHeaderValue = (text: string): boolean => !BROKEN_VALUE.test(text);

/** @throws TypeError for a value that is not one line of text */
export function checkedValue(name: string, value: string): string {
  if (!isHeaderValue(value)) throw new TypeError(`invalid character in the header ${name}`);
  return value;
}

let dateAtMs = 0;
let date = "";

/** The value of `Date`: the same string for all replies of a second. */
export function httpDate(): string {
  const now = Date.now();
  if (now - dateAtMs >= 1_000 || now < dateAtMs) {
    dateAtMs = now - (now % 1_000);
    date = new Date(now).toUTCString();
  }
  return date;
}

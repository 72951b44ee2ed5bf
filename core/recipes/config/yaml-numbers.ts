/** Without quotes, the version `1.10` and the telephone number `+4930123456` are numbers in YAML, and lose their text. */

/** Why a number that fails `isExactYamlNumber` is refused. It does not quote the value, which may be a secret. */
export const INEXACT_YAML_NUMBER =
  "this number would not keep its text. If it is text, put it in quotes. " +
  "If it is a number, write it in its shortest decimal form, such as 1.5 for 1.50, or keep its digits with !!float 1.50";

/** Source: RFC 8259 section 6 */
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$/;
/** Readers get all of its digits. */
const INTEGER = /^-?[1-9]\d*$/;

/**
 * Whether the text of a YAML number can be stored as JSON.
 * @param keepsSpelling true if a spelling such as `1.50` loses nothing, as when a tag says that it is a number
 */
export function isExactYamlNumber(source: string, keepsSpelling: boolean): boolean {
  return JSON_NUMBER.test(source) && (keepsSpelling || INTEGER.test(source) || String(Number(source)) === source);
}

/**
 * Reads text files as people and programs save them: UTF-8, or UTF-16 as PowerShell and Notepad write it, with any line ends. A file in
 * another encoding is refused with the line, since the same bytes are different letters in each code page.
 */
import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";

/** Number of leading bytes that `encodingOf()` needs. */
export const MARK_BYTES = 4;

/**
 * Detects the encoding by a byte order mark, or by the zero byte that UTF-16 has in the first character of all supported formats.
 * @param begin the first four bytes of the file, or all if there are fewer
 * @returns the name that TextDecoder uses, or `utf-32`, which it does not know
 */
export function encodingOf(begin: Buffer): "utf-8" | "utf-16le" | "utf-16be" | "utf-32" {
  const mark = begin.toString("hex", 0, MARK_BYTES);
  if (/^(fffe0000|0000feff|0000|..000000)/.test(mark)) return "utf-32";
  if (/^(fffe|..00)/.test(mark)) return "utf-16le";
  return /^(feff|00..)/.test(mark) ? "utf-16be" : "utf-8";
}

/**
 * Decodes a file.
 * @param refuse creates the error from a reason, which follows the file name in the message
 * @returns text without a byte order mark, and with \n line endings
 */
export function decodeText(bytes: Buffer, refuse: (why: string) => Error): string {
  const encoding = encodingOf(bytes);
  if (encoding === "utf-32") throw refuse("is in UTF-32: save it as UTF-8");
  try {
    return withPlainLineEnds(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch {
    throw refuse(
      encoding === "utf-8" ? `is not UTF-8 text: ${notUtf8(bytes)}` : `is not valid ${encoding.toUpperCase()}: save it as UTF-8`,
    );
  }
}

/** Replaces the line ends of Windows and of old Macs, and the doubled ones of a file that was converted twice. */
export function withPlainLineEnds(text: string): string {
  return text.includes("\r") ? text.replaceAll(/\r*\n|\r/g, "\n") : text;
}

/** Describes the first invalid byte. @param bytes must be invalid UTF-8 */
export function notUtf8(bytes: Buffer): string {
  let [number, from] = [1, 0];
  for (let end = bytes.indexOf(10); end >= 0 && isUtf8(bytes.subarray(from, end)); end = bytes.indexOf(10, from)) {
    from = end + 1;
    number++;
  }
  const line = bytes.subarray(from);
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(line);
  const byte = line[Buffer.byteLength(text.slice(0, text.indexOf("\ufffd")))]!;
  const code = byte.toString(16).toUpperCase().padStart(2, "0");
  return `line ${number} has the byte 0x${code}. Save it as UTF-8, or convert it from its code page, such as with iconv -f WINDOWS-1252 -t UTF-8`;
}

/** Decodes the text files that people pass to Quorate. They are in UTF-8, with or without a byte order mark, and with any line ends. */
import { TextDecoder } from "node:util";

/** Creates the error from a reason, which follows the file's name in the message. The reason quotes nothing, since files hold secrets. */
type Refuse = (why: string) => Error;

/** Decodes the next chunk of a file. Call it without one at the end. */
type Decode = (chunk?: Buffer) => string;

const NOT_UTF8 = "is not UTF-8 text: save it as UTF-8. Windows PowerShell writes UTF-16 unless you pass -Encoding utf8";

function utf8Decoder(refuse: Refuse): Decode {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  return (chunk) => {
    // Without a byte order mark, UTF-16 is often valid UTF-8, with zero bytes.
    if (chunk?.includes(0) === true) throw refuse(NOT_UTF8);
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      throw refuse(NOT_UTF8);
    }
  };
}

/** Replaces the line ends of Windows and of old Macs, and the doubled ones of a file that was converted twice. */
const withPlainLineEnds = (text: string): string => (text.includes("\r") ? text.replaceAll(/\r*\n|\r/g, "\n") : text);

/** Decodes a file that will be written back. @returns text without a byte order mark, and with the line ends of the file */
export function decodeKeepingLineEnds(bytes: Buffer, refuse: Refuse): string {
  const decode = utf8Decoder(refuse);
  return decode(bytes) + decode();
}

/** Decodes a file. @returns text without a byte order mark, and with \n as line end */
export function decodeText(bytes: Buffer, refuse: Refuse): string {
  return withPlainLineEnds(decodeKeepingLineEnds(bytes, refuse));
}

/** Like `decodeText`, for a file that arrives in chunks. A character or a line end may span two of them. */
export function chunkDecoder(refuse: Refuse): Decode {
  const decode = utf8Decoder(refuse);
  let endsInReturn = false;
  return (chunk) => {
    const text = decode(chunk);
    const unseen = endsInReturn && text.startsWith("\n") ? text.slice(1) : text;
    if (text !== "") endsInReturn = text.endsWith("\r"); // half a character gives no text
    return withPlainLineEnds(unseen);
  };
}

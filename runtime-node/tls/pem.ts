/** Finds certificates and keys in DER or PEM files. PEM may have any indentation, line endings and surrounding text. */
import { decodeText } from "../config/saved-text.ts";

export interface PemBlock {
  /** Such as `CERTIFICATE` or `EC PRIVATE KEY`. */
  readonly label: string;
  /** With plain line ends, as OpenSSL expects it. */
  readonly text: string;
}

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([^-]*(?:-[^-]+)*?)-----END \1-----/g;

/** Finds all blocks, in the order of the file. @param refuse creates the error for a file that is neither PEM, DER nor UTF-8 text */
export function pemBlocks(content: Buffer, refuse: (why: string) => Error): PemBlock[] {
  // Blocks are ASCII. As in OpenSSL, the bytes around them are ignored: bundles of authorities have comments in any code page.
  const text = content.includes("-----BEGIN ") || isDer(content) ? content.toString("latin1") : decodeText(content, refuse);
  // Files generated from a variable or from JSON can have a literal `\n` instead of each line ending.
  return [...text.replaceAll(/\\r|\\n/g, "\n").matchAll(BLOCK)].map(([, label, body]) => {
    const lines = body!.split(/[\r\n]+/).flatMap((line) => line.trim() || []);
    // A key with a passphrase has headers, which an empty line ends.
    const headers = lines.filter((line) => line.includes(":"));
    const data = lines
      .filter((line) => !line.includes(":"))
      .join("")
      .replaceAll(/\s/g, "");
    return { label: label!, text: pemOf(label!, data, headers) };
  });
}

/** Whether a file is DER: it begins with a sequence whose length takes one to three bytes. */
export const isDer = (content: Buffer): boolean =>
  content[0] === 0x30 && content.length > 2 && (content[1]! < 0x80 || /^8[1-3]$/.test(content.toString("hex", 1, 2)));

/** Writes DER as PEM. */
export const derAsPem = (label: string, der: Buffer): string => pemOf(label, der.toString("base64"), []);

/** The content of a block without headers. */
export const pemAsDer = (text: string): Buffer => Buffer.from(text.replaceAll(/-----[A-Z0-9 ]+-----/g, ""), "base64");

function pemOf(label: string, base64: string, headers: readonly string[]): string {
  const lines = [...headers, ...(headers.length === 0 ? [] : [""]), ...(base64.match(/.{1,64}/g) ?? [])];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

/** Binary data in the format of `hexdump -C`. */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { counted, size } from "../units.ts";

const LINE = 16;
const LINES_MAX = 64;

export function HexDump({ bytes }: { readonly bytes: Bytes }) {
  const lines = Array.from({ length: Math.min(LINES_MAX, Math.ceil(bytes.length / LINE)) }, (_, n) => lineAt(bytes, n * LINE));
  const rest = bytes.length - LINE * LINES_MAX;
  return (
    <figure>
      <figcaption>Binary value, {counted(bytes.length, "byte")}</figcaption>
      <pre class="code">
        {lines.join("\n")}
        {rest > 0 && `\n… and ${size(rest)} more`}
      </pre>
    </figure>
  );
}

function lineAt(bytes: Bytes, at: number): string {
  const row = bytes.slice(at, at + LINE);
  const digits = [...row].map((char) => char.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
  return `${at.toString(16).padStart(8, "0")}  ${digits.padEnd(LINE * 3)} ${row.replace(/[^\x20-\x7e]/g, "·")}`;
}

/** Reads the responses and failures of requests to S3 and STS. */

/** A page of 1,000 keys of 1,024 bytes fits. */
const TEXT_BYTES_MAX = 8 << 20;

/** Reads a body, up to a limit. */
export async function readLimitedText(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    all.push(chunk);
    if ((bytes += chunk.length) > TEXT_BYTES_MAX) break;
  }
  return Buffer.concat(all).toString();
}

/** The error of `fetch` only says "fetch failed". */
export function causeOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(causeOf).join("; ");
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : causeOf(error.cause);
}

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The texts of the XML elements of a name that have no children. The responses of S3 need no more of a parser. */
export function elementsIn(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"))].map(([, text]) =>
    text!.replaceAll(/&(?:#(\d{1,5}|x[0-9a-fA-F]{1,4})|(\w+));/g, (whole, code?: string, entity?: string) =>
      code === undefined ? (ENTITIES[entity!] ?? whole) : String.fromCodePoint(Number(`0${code}`)),
    ),
  );
}

/** Summarises an error response. */
export const describeRefusal = (status: number, xml: string): string =>
  `the service replied ${[status, ...elementsIn(xml, "Code"), ...elementsIn(xml, "Message")].join(" ").slice(0, 500)}`;

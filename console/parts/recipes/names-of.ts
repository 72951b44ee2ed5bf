/** Names of services, queues and so on, as far as the user may read them. Reads one key per name, however many keys there are under each. */
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { kindPrefix, nameOfSegment } from "../../../core/recipes/names.ts";
import { v3Read, send } from "../../api.ts";
import { type RangeMessage, base64Of, bytesOf } from "../../key-value.ts";
import { readableUnder } from "../keys/readable-ranges.ts";

/** Names in a part. */
export const NAMES_MAX = 50;

/** A part of the names. */
export interface Names {
  readonly names: readonly string[];
  /** The revision at which the first name was read. */
  readonly asOf: number;
  /** Pass it as `after` for the next part; undefined for the last part. */
  readonly last: string | undefined;
}

/** @param kind segment after `/quorate/` @param after the `last` of the part before */
export async function namesAt(kind: string, signal: AbortSignal, after = ""): Promise<Names> {
  const names: string[] = [];
  let [asOf, last] = [0, after];
  const prefix = kindPrefix(kind);
  let from = after === "" ? prefix : prefixEnd((prefix + after + "/") as Bytes);
  for (const { key: first, end } of await readableUnder(prefix)) {
    // Several readable ranges can belong to one name.
    for (let key = first > from ? first : from; key < end; key = from) {
      const request = { key: base64Of(key), range_end: base64Of(end), limit: 1, keys_only: true };
      const { header, kvs } = await send<RangeMessage>(v3Read("kv/range", request), signal);
      asOf ||= Number(header.revision);
      if (kvs?.[0] === undefined) break;
      if (names.length === NAMES_MAX) return { names, asOf, last };
      last = bytesOf(kvs[0].key).split("/")[3] ?? "";
      names.push(nameOfSegment(last));
      from = prefixEnd((prefix + last + "/") as Bytes);
    }
  }
  return { names, asOf, last: undefined };
}

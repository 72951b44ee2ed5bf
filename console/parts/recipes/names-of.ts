/** Names of services, queues and so on, as far as the user may read them. Reads one key per name, however many keys there are under each. */
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { kindPrefix, nameOfSegment } from "../../../core/recipes/names.ts";
import { v3Read, send } from "../../api.ts";
import { type RangeMessage, base64Of, bytesOf } from "../../key-value.ts";
import { readableUnder } from "../keys/readable-ranges.ts";

/** Maximum number of names read. */
export const NAMES_MAX = 50;

/** @param kind segment after `/quorate/` */
export const namesOf = async (kind: string, signal: AbortSignal): Promise<readonly string[]> => (await namesAt(kind, signal)).names;

/** Like `namesOf`, with the revision at which the first name was read. */
export async function namesAt(kind: string, signal: AbortSignal): Promise<{ readonly names: readonly string[]; readonly asOf: number }> {
  const names: string[] = [];
  let asOf = 0;
  const prefix = kindPrefix(kind);
  for (const { key: first, end } of await readableUnder(prefix)) {
    for (let key = first; names.length < NAMES_MAX && key < end;) {
      const request = { key: base64Of(key), range_end: base64Of(end), limit: 1, keys_only: true };
      const { header, kvs } = await send<RangeMessage>(v3Read("kv/range", request), signal);
      asOf ||= Number(header.revision);
      if (kvs?.[0] === undefined) break;
      const [, , , segment = ""] = bytesOf(kvs[0].key).split("/");
      if (!names.includes(nameOfSegment(segment))) names.push(nameOfSegment(segment)); // several readable ranges can belong to one name
      key = prefixEnd((prefix + segment + "/") as Bytes);
    }
  }
  return { names, asOf };
}

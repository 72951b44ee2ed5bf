/** For users who may not read all keys: a note that a list leaves out the others, and links to those that they may read. */
import { type Bytes, EMPTY, prefixEnd, successor } from "../../../core/bytes/bytes.ts";
import { keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Nothing } from "../failure.tsx";
import { Name } from "../name.tsx";
import { readableIn } from "./readable-ranges.ts";
import { permissionText } from "../auth/permission.ts";
import { usePoll } from "../poll.ts";
import { areAllUnder, rangeMessage } from "./ranges.ts";

/** Says so if the user may read only some of the keys under a prefix. */
export function OnlyReadable({ prefix = EMPTY }: { readonly prefix?: Bytes }) {
  const { value: ranges = [] } = usePoll(() => readableIn(prefix), Infinity, prefix);
  return ranges.length === 0 || areAllUnder(ranges, prefix) ? null : <Nothing>Keys that you may not read are left out.</Nothing>;
}

/** @param pathFor path of the page for a key or folder. Default: the page of its current state */
export function ReadableKeys({ pathFor = currentPath }: { readonly pathFor?: (key: Bytes, isFolder: boolean) => string }) {
  const { value: ranges = [] } = usePoll(() => readableIn(EMPTY), Infinity);
  if (ranges.length === 0) return null;
  return (
    <>
      <Nothing>Keys you can read:</Nothing>
      <ul>
        {ranges.map(({ key, end }) => (
          <li key={key}>
            {end === prefixEnd(key) || end === successor(key) ? (
              <Link to={pathFor(key, end === prefixEnd(key))}>
                <Name text={shown(key)} />
              </Link>
            ) : (
              <Name text={permissionText(rangeMessage({ key, end }))} />
            )}
          </li>
        ))}
      </ul>
    </>
  );
}

const currentPath = (key: Bytes, isFolder: boolean): string => `keys/${isFolder ? "tree" : "key"}/${keySegment(key)}`;

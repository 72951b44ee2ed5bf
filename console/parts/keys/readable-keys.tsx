/** For users who may not read all keys: links to the ranges that their roles let them read. */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { prefixEnd } from "../../../core/bytes/bytes.ts";
import { bytesOf, keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Nothing } from "../failure.tsx";
import { Name } from "../name.tsx";
import { ownPermissions } from "./readable-ranges.ts";
import { type Permission, entryOf, permissionText } from "../auth/permission.ts";
import { usePoll } from "../poll.ts";

/** @param pathFor path of the page for a key or folder. Default: the page of its current state */
export function ReadableKeys({ pathFor = currentPath }: { readonly pathFor?: (key: Bytes, isFolder: boolean) => string }) {
  const { value = [] } = usePoll(ownPermissions, Infinity);
  const readable = value.filter((one) => one.permType !== "WRITE" && entryOf(one) === undefined);
  if (readable.length === 0) return null;
  return (
    <>
      <Nothing>Keys you can read:</Nothing>
      <ul>
        {readable.map((permission) => {
          const key = bytesOf(permission.key ?? "");
          return (
            <li key={permissionText(permission)}>
              <Link to={pathFor(key, isPrefix(permission))}>
                <Name text={shown(key)} />
              </Link>
            </li>
          );
        })}
      </ul>
    </>
  );
}

const currentPath = (key: Bytes, isFolder: boolean): string => `keys/${isFolder ? "tree" : "key"}/${keySegment(key)}`;

const isPrefix = ({ key = "", range_end = "" }: Permission): boolean =>
  range_end !== "" && bytesOf(range_end) === prefixEnd(bytesOf(key) as Bytes);

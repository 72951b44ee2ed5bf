/** Auth replies that contain a list. A list can take many megabytes, and is then encoded in slices. */
import { FEW_BYTES, FEW_KEYS } from "../../../store/mvcc/read-budget.ts";
import type { Permission, PermissionType } from "../../../store/auth/permissions.ts";
import type { SlicingHost } from "../../sliced-reply.ts";
import { LongReply, listedItems } from "./long-reply.ts";
import type { MessageTable } from "../codec/message-table.ts";
import type { ResponseHeader } from "../codec/messages.ts";
import {
  type PermissionMessage,
  ROLE_GET_RESPONSE,
  ROLE_LIST_RESPONSE,
  USER_GET_RESPONSE,
  USER_LIST_RESPONSE,
} from "../codec/auth-messages.ts";

/** Indexed by enum value. */
export const PERMISSION_TYPES: readonly PermissionType[] = ["read", "write", "readwrite"];

/** Creates a reply with a list, which must not be mutated afterwards. */
type Listing<Reply, Item> = (header: ResponseHeader, items: readonly Item[], host: SlicingHost) => Reply | LongReply;

function listing<Reply extends { readonly header: ResponseHeader | null }, Item>(
  table: MessageTable<Reply>,
  list: keyof Reply,
  lengthOf: (item: Item) => number,
  elementOf: (item: Item) => unknown = (item) => item,
): Listing<Reply, Item> {
  const long = listedItems(table, list);
  /** End index of the slice that starts at `from`. */
  const endOf = (items: readonly Item[], from: number): number => {
    let to = from;
    for (let bytes = 0; to < items.length && to - from < FEW_KEYS && bytes < FEW_BYTES; to++) bytes += lengthOf(items[to]!);
    return to;
  };
  function* slicesOf(items: readonly Item[]): Generator<unknown[], void, void> {
    for (let [from, to] = [0, 0]; from < items.length; from = to) yield items.slice(from, (to = endOf(items, from))).map(elementOf);
  }
  return (header, items, host) => {
    const isShort = items.length <= FEW_KEYS && items.reduce((bytes, item) => bytes + lengthOf(item), 0) <= FEW_BYTES;
    if (isShort) return { ...table.defaults, header, [list]: items.map(elementOf) };
    return new LongReply(
      long(header, () => slicesOf(items)),
      host,
    );
  };
}

const nameLength = (name: string): number => name.length;
const messageOf = ({ type, key, end }: Permission): PermissionMessage => ({ permType: PERMISSION_TYPES.indexOf(type), key, rangeEnd: end });

export const userGetReply = listing(USER_GET_RESPONSE, "roles", nameLength);
export const userListReply = listing(USER_LIST_RESPONSE, "users", nameLength);
export const roleListReply = listing(ROLE_LIST_RESPONSE, "roles", nameLength);
export const roleGetReply = listing(ROLE_GET_RESPONSE, "perm", ({ key, end }: Permission) => key.length + end.length, messageOf);

/**
 * Errors of the v2 API. Each contains what etcd's v2 response needs: `cause` (a byte string: a path, or the values compared) and `index`
 * (the current revision). The API layer maps `reason` to `errorCode`, `message` and the status code.
 *
 * Source: etcd v2 API documentation, "error codes" (https://etcd.io/docs/v2.3/errorcode/).
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { type ErrorCode, QuorateError } from "../../errors.ts";

const make =
  (code: ErrorCode, reason: string, message: string) =>
  (cause: Bytes, index: number): QuorateError =>
    new QuorateError(code, reason, message, { cause, index });

/** `cause`: the first missing part of the path. */
export const errV2KeyNotFound = make("notFound", "v2KeyNotFound", "Key not found");
/** `cause`: each failed comparison, as `[expected != actual]`. */
export const errV2CompareFailed = make("failedPrecondition", "v2CompareFailed", "Compare failed");
export const errV2NotFile = make("failedPrecondition", "v2NotFile", "Not a file");
/** `cause`: the part of the path that is a file. */
export const errV2NotDirectory = make("failedPrecondition", "v2NotDirectory", "Not a directory");
export const errV2NodeExists = make("alreadyExists", "v2NodeExists", "Key already exists");
export const errV2RootReadOnly = make("invalidArgument", "v2RootReadOnly", "Root is read only");
export const errV2DirectoryNotEmpty = make("failedPrecondition", "v2DirectoryNotEmpty", "Directory not empty");
/** Not one of etcd's errors, so its message becomes the cause. */
export function errV2ListingTooDeep(levels: number, bytesMax: number): QuorateError {
  const message = `the reply is too large: the directories more than ${levels} levels down have paths of more than ${bytesMax} bytes together; read them without recursive`;
  return new QuorateError("resourceExhausted", "replyTooLarge", message, { bytesMax });
}
/** `cause`: `the requested history has been cleared [oldest available/requested]`, as in etcd. */
export const errV2EventIndexCleared = make("outOfRange", "eventIndexCleared", "The event in requested index is outdated and cleared");

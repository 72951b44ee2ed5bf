/** The newest values of a saved state, to write them to a running store. */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { fromUint8Array } from "../../core/bytes/bytes.ts";
import { NO_LEASE } from "../../core/store/command.ts";
import type { SavedState } from "../snapshot/saved-state.ts";
import { createdOf } from "./ordered-keys.ts";
import type { Pair, Source } from "./source.ts";

/** @param what describes the source, such as "Quorate backup" */
export function sourceOf(saved: SavedState, what: string): Source {
  return {
    about: `${what} at revision ${saved.header.revision}`,
    users: saved.auth,
    namespaces: saved.namespaces,
    *entries(): Generator<Pair, void, void> {
      for (const { key, value, lease, contentType, createRevision } of saved.newest()) {
        const pair = {
          key: encodeBase64(key),
          value: encodeBase64(typeof value === "string" ? value : fromUint8Array(value)),
          ...(contentType !== undefined && { contentType }),
          ...createdOf(key, lease, createRevision),
        };
        yield lease === NO_LEASE ? pair : { ...pair, lease: { id: lease, ttlSeconds: saved.leases.get(lease)!.ttlSeconds } };
      }
    },
  };
}

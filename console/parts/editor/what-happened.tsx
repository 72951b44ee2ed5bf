/** What has become of a key while the user was editing it. The author may be the same user, or nobody. */
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { send } from "../../api.ts";
import { percentOf } from "../../key-value.ts";
import { Name } from "../name.tsx";
import { usePoll } from "../poll.ts";

interface WhatHappenedProps {
  readonly name: Bytes;
  /** What the key is called on the page, such as `value`. */
  readonly what: string;
  /** Revision of the key; 0 if it does not exist. */
  readonly revision: number;
  /** Whether the edited version had a lease. */
  readonly hadLease?: boolean | undefined;
}

export function WhatHappened({ name, what, revision, hadLease = false }: WhatHappenedProps) {
  const path = `/v1/history?key=${percentOf(name)}&limit=1`;
  const { value } = usePoll((signal) => send<ReplyOf<"GET /v1/history">>({ method: "GET", path }, signal), Infinity, revision);
  const by = value?.changes[0]?.by;
  const who = by?.user ?? by?.address;
  const deleted = hadLease && value !== undefined && who === undefined ? "ended with its time to live or lease" : "was deleted";
  return (
    <span>
      While you were editing, this {what} {revision === 0 ? deleted : `was changed at revision ${revision}`}
      {who !== undefined && (
        <>
          {" "}
          by <Name text={who} />
        </>
      )}
      .
    </span>
  );
}

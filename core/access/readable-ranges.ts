/** The parts of a range that a caller may read, for listings that show these instead of refusing the request. */
import { type Bytes, successor } from "../bytes/bytes.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import { RangeSet } from "../store/auth/permissions.ts";
import type { KeyRange } from "../store/command.ts";
import { boundsOf } from "../store/mvcc/key-range.ts";
import { checkCurrent, mayRead } from "./authorised-member.ts";
import { checkUser } from "./before-proposing.ts";
import { type Caller, nameOf } from "./caller.ts";

/**
 * @param whole has a start and an end
 * @returns sorted ranges without overlaps, each with an end
 * @throws QuorateError userEmpty, invalidAuthToken, authOldRevision, permissionDenied if the caller is no valid user
 */
export function readableIn(auth: AuthView, caller: Caller, whole: KeyRange): readonly KeyRange[] {
  checkCurrent(auth, caller);
  checkUser(auth, nameOf(caller));
  if (mayRead(auth, caller, whole)) return [whole];
  const limits = [auth.readableRanges(nameOf(caller)), ...(caller.scope?.readableRanges() ?? [])];
  return limits.reduce((left, allowed) => intersection(left, merged(allowed)), [whole]);
}

function merged(ranges: readonly KeyRange[]): readonly KeyRange[] {
  return new RangeSet(ranges.map(({ key, end }) => ({ type: "read", key, end: end || successor(key) }))).ranges;
}

/** Both lists are sorted and without overlaps. @param bounded its ranges have ends */
function intersection(bounded: readonly KeyRange[], others: readonly KeyRange[]): KeyRange[] {
  const common: KeyRange[] = [];
  for (let [at, otherAt] = [0, 0]; at < bounded.length && otherAt < others.length;) {
    const [one, { from, to }] = [bounded[at]!, boundsOf(others[otherAt]!)];
    const endsFirst = to === null || one.end <= to;
    const [key, end]: [Bytes, Bytes] = [one.key > from ? one.key : from, endsFirst ? one.end : to];
    if (key < end) common.push({ key, end });
    if (endsFirst) at++;
    else otherAt++;
  }
  return common;
}

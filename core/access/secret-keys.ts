/** The keys whose values are credentials, or may quote them. */
import { ascii } from "../bytes/bytes.ts";
import { FAILURES, SECRETS } from "../recipes/push/target-keys.ts";
import { oneKey } from "../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import { boundsOf } from "../store/mvcc/key-range.ts";
import { SIGNING_SECRET_KEY } from "./app-namespace.ts";

const BOUNDS = [oneKey(ascii(SIGNING_SECRET_KEY)), FAILURES, SECRETS].map(boundsOf).map(({ from, to }) => ({ from, to: to! }));

/** Whether the value of a key is secret. */
export const isSecretKey = (key: KeyValue["key"]): boolean => BOUNDS.some(({ from, to }) => key >= from && key < to);

/** The parts of a range that can hold secrets. */
export function secretPartsOf(range: KeyRange): KeyRange[] {
  if (range.end === "") return isSecretKey(range.key) ? [oneKey(range.key)] : [];
  const { from, to } = boundsOf(range);
  const parts = BOUNDS.map((one) => ({ key: from > one.from ? from : one.from, end: to !== null && to < one.to ? to : one.to }));
  return parts.filter(({ key, end }) => key < end);
}

/** Whether a grant covers `wanted`, and nothing but secrets. */
export function namesSecrets(grant: KeyRange, wanted: KeyRange): boolean {
  const [{ from, to }, inner] = [boundsOf(grant), boundsOf(wanted)];
  if (to === null || inner.to === null || inner.from < from || inner.to > to) return false;
  return BOUNDS.some((one) => from >= one.from && to <= one.to);
}

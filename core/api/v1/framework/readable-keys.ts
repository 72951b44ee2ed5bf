/** Reads the keys of a listing as far as the caller may see them. */
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import { readOf } from "../../../recipes/requests.ts";
import { readableIn } from "../../../access/readable-ranges.ts";
import type { Call } from "./operation.ts";

type Reader = Pick<Call, "caller" | "services" | "member" | "store" | "signal">;

/** The parts of a range that the caller may read, once the member is up to date. @throws QuorateError as `readableIn` */
export async function readableParts({ caller, services, member }: Reader, whole: KeyRange): Promise<readonly KeyRange[]> {
  await member.readBarrier();
  return readableIn(services.member.store.auth, caller, whole);
}

/** The keys in these parts, at one revision. */
export async function keysIn({ services, store, signal }: Reader, parts: readonly KeyRange[]): Promise<KeyValue[]> {
  // A part can span several permissions, none of which allows all of it.
  const unrestricted = store.through(services.member);
  const { revision } = services.member.store;
  const lists: (readonly KeyValue[])[] = [];
  for (const part of parts) lists.push((await unrestricted.range(readOf(part, { revision }), { signal, serializable: true })).kvs);
  return lists.flat();
}

/**
 * What an operator has said of a service. Like the records of expired instances, these keys are not under the prefix of the services, so
 * that lists, their ETags and their watchers do not notice them.
 *
 *     /quorate/required-services/<name>   {min}
 *     /quorate/retired-services/<name>    empty; deleted when an instance registers (retirement-runner.ts)
 */
import * as z from "zod";
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { isName, kindPrefix, nameOfSegment } from "../recipes/names.ts";
import { keysUnder } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import { scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";

/** The keys of all requirements. */
export const REQUIREMENTS: KeyRange = keysUnder(kindPrefix("required-services"));
/** The keys of all retirements. */
export const RETIREMENTS: KeyRange = keysUnder(kindPrefix("retired-services"));
/** Nothing else ends the retirement of a name that is never used again, such as that of a preview. */
export const RETIREMENTS_MAX = 1_000;
const PAGE_KEYS = 500;

const requirementIn = z.object({ min: z.int().min(1) });

/** @param segment the name of a service, as it is in keys */
export const requirementKey = (segment: Bytes): Bytes => (REQUIREMENTS.key + segment) as Bytes;

/** @param segment the name of a service, as it is in keys */
export const retirementKey = (segment: Bytes): Bytes => (RETIREMENTS.key + segment) as Bytes;

/** The value of a requirement's key. */
export const encodeRequirement = (min: number): Bytes => utf8Encode(JSON.stringify({ min }));

/** The number of instances that a requirement asks for; undefined if another program has written the key. */
export const minOf = ({ value }: KeyValue): number | undefined => requirementIn.safeParse(objectIn(value)).data?.min;

/** Reads the keys of `REQUIREMENTS` or `RETIREMENTS`, by the segment of their service. */
export async function readStatements(services: LeaderServices, range: KeyRange): Promise<ReadonlyMap<Bytes, KeyValue>> {
  const found = new Map<Bytes, KeyValue>();
  for await (const { kvs } of scanKeys(services, range, { limit: PAGE_KEYS })) {
    for (const kv of kvs) {
      const segment = kv.key.slice(range.key.length) as Bytes;
      if (isName(nameOfSegment(segment))) found.set(segment, kv);
    }
  }
  return found;
}

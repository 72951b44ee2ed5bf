/** Receivers compare the time of a signature with their own clock, which is not virtual. So the test store signs its requests again. */
import type { OutboundRequest } from "../core/recipes/push/outbound-port.ts";
import { Signer } from "../core/recipes/push/signature.ts";
import { secretsKey } from "../core/recipes/push/target-keys.ts";
import { secretsIn } from "../core/recipes/push/target.ts";
import { oneKey, readOf } from "../core/recipes/requests.ts";
import type { Member } from "../core/replica/member.ts";

/** Returns the headers of a pushed request, signed at `Date.now()`. They are unchanged if the target has just been removed. */
export async function signedNow(member: Member, { headers, body }: OutboundRequest): Promise<OutboundRequest["headers"]> {
  const key = secretsKey(decodeURIComponent(headers["quorate-queue"]!));
  const secrets = secretsIn(member.store.range(readOf(oneKey(key))).kvs[0]);
  if (secrets === undefined) return headers;
  const timestamp = String(Math.floor(Date.now() / 1_000));
  const signature = await new Signer(secrets).sign({ id: headers["webhook-id"]!, timestamp, body }, member.time());
  return { ...headers, "webhook-timestamp": timestamp, "webhook-signature": signature };
}

/** The scheduled time of a pushed message. `webhook-signature` cannot cover further headers, so the time has a signature of its own. */
import { ascii } from "../../bytes/bytes.ts";
import type { Signer } from "./signature.ts";

/**
 * Signs `<id>.scheduled.<time>`. That is never the content of a delivery, whose second part is a number.
 * @returns no headers unless a schedule has sent the message
 */
export async function scheduledHeaders(
  signer: Signer,
  id: string,
  scheduledAt: number | undefined,
  nowMs: number,
): Promise<Record<string, string>> {
  if (scheduledAt === undefined) return {};
  const time = ascii(String(scheduledAt));
  return {
    "quorate-scheduled-at": time,
    "quorate-scheduled-signature": await signer.sign({ id, timestamp: "scheduled", body: time }, nowMs),
  };
}

/** Sends requests on a fixed schedule, however long earlier ones take. */
import { createHash } from "node:crypto";
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { REPORT_PATH } from "./cases.ts";
import type { Call, CallResult } from "./counts.ts";

const INTERVAL_MS = 50;
const GIVE_UP_MS = 5_000;
const WRITE_PART = 0.5;
const REPORT_PART = 0.1;

/** @param phase the prefix of the IDs. It determines the requests, so each proxy gets the same ones */
export async function sendCalls(url: string, phase: string, seconds: number): Promise<CallResult[]> {
  const startMs = performance.now();
  const results: Promise<CallResult>[] = [];
  for (let at = 0; at < (seconds * 1_000) / INTERVAL_MS; at++) {
    const id = `${phase}-${at}`;
    // With a regular pattern, round robin would send all writes to the same instances.
    const fraction = (purpose: string): number => createHash("sha256").update(`${id} ${purpose}`).digest().readUInt32BE() / 2 ** 32;
    const dueMs = startMs + (at + fraction("time")) * INTERVAL_MS;
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const path = fraction("path") < REPORT_PART ? REPORT_PATH : "/orders";
    results.push(sendCall(url, { id, path, isWrite: fraction("method") < WRITE_PART }));
  }
  return Promise.all(results);
}

/** Uses a new connection, and never retries or rejects. */
export async function sendCall(url: string, call: Call): Promise<CallResult> {
  const startMs = performance.now();
  const options = { method: call.isWrite ? "POST" : "GET", agent: false, signal: AbortSignal.timeout(GIVE_UP_MS) };
  const isOk = await new Promise<boolean>((resolve) => {
    const sent = request(`${url}${call.path}?id=${call.id}`, options, (response) => {
      response.resume().on("close", () => resolve(response.complete && response.statusCode === 200));
    });
    sent.on("error", () => resolve(false));
    sent.end(call.isWrite ? "one tea" : undefined);
  });
  return { ...call, isOk, ms: performance.now() - startMs };
}

/** Delivers the requests that the test store pushes to functions in the test's process, without sockets and on virtual time. */
import { readResponse } from "../core/leader/push-response.ts";
import { toUint8Array } from "../core/bytes/bytes.ts";
import type { Outbound, OutboundRequest, OutboundResult } from "../core/recipes/push/outbound-port.ts";
import { unlessAborted } from "../core/recipes/scope.ts";
import type { Member } from "../core/replica/member.ts";
import { signedNow } from "./real-time-signature.ts";
import { RunningDeliveries } from "./running-deliveries.ts";
import { refuseConnection, servedFetch } from "./served-fetch.ts";
import type { Handler } from "./test-network.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** Allows every destination. One without a handler refuses the connection. */
export class TestOutbound implements Outbound {
  readonly running: RunningDeliveries;
  readonly #time: VirtualTime;
  readonly #member: Member;
  /** By origin, or by the name of a binding. */
  readonly #handlers = new Map<string, Handler>();
  /** Includes addresses whose handler was removed, so that a simulated outage reaches no real server. */
  readonly #everServed = new Set<string>();

  constructor(time: VirtualTime, member: Member) {
    this.#member = member;
    this.#time = time;
    this.running = new RunningDeliveries(time);
  }

  /** @param address a URL, of which only the origin matters, or the name of a binding @returns a function that removes the handler */
  serve(address: string, handler: Handler): () => void {
    const name = address.includes("://") ? new URL(address).origin : address;
    this.#handlers.set(name, handler);
    this.#everServed.add(name);
    return () => void (this.#handlers.get(name) === handler && this.#handlers.delete(name));
  }

  /** Returns the `fetch` with which clients call an instance; undefined if the test has never served its origin. */
  fetchFor(url: string): ((url: string, init: RequestInit) => Promise<Response>) | undefined {
    const handlerAt = ({ origin }: URL): Handler | undefined =>
      this.#everServed.has(origin) ? (this.#handlers.get(origin) ?? refuseConnection) : undefined;
    return handlerAt(new URL(url)) && ((address, init) => servedFetch(handlerAt, address, init));
  }

  refusal(): undefined {
    return undefined;
  }

  async send(sent: OutboundRequest): Promise<OutboundResult> {
    const { url, binding, body, timeoutMs, signal } = sent;
    const handler = this.#handlers.get(binding ?? url.origin);
    if (handler === undefined) return { status: null, error: "ECONNREFUSED" };
    const timeout = new AbortController();
    const cancel = this.#time.after(timeoutMs, () => timeout.abort(new Error(`no response within ${timeoutMs} ms`)));
    const over = AbortSignal.any([timeout.signal, ...(signal ? [signal] : [])]);
    let onEnd: (() => void) | undefined;
    try {
      const headers = await signedNow(this.#member, sent);
      const request = new Request(url, { method: "POST", headers, body: toUint8Array(body), signal: over });
      onEnd = this.running.add(request);
      const response = await unlessAborted(Promise.resolve(handler(request)), over);
      return await readResponse(sent, response, over, (ms, action) => this.#time.after(ms, action));
    } catch (error) {
      return { status: null, error: error instanceof Error ? error.message : String(error), isTimeout: timeout.signal.aborted };
    } finally {
      cancel();
      onEnd?.();
    }
  }
}

/** Reaches a hosted store through a binding to its Durable Objects, without going over the network. */
import { QuorateError, errBadField } from "../../core/errors.ts";
import { OWNER_ADDRESS } from "../../core/owner-address.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import type { Fetch, OpenSocket } from "./http-store.ts";
import { type MessageSocket, messagesOf } from "./socket-body.ts";

/** A binding to Durable Objects, as the platform gives it to a Worker. */
export interface ObjectBinding {
  // `any`, since the platform's types for IDs, locations and jurisdictions differ between projects.
  /* eslint-disable typescript/no-explicit-any */
  get(id: any, options?: any): { fetch(url: string, init?: RequestInit): Promise<Response> };
  idFromName(name: string): unknown;
  jurisdiction?(name: any): ObjectBinding;
  /* eslint-enable typescript/no-explicit-any */
}

/** Source of both lists: https://developers.cloudflare.com/durable-objects/reference/data-location/ and `@cloudflare/workers-types`. */
export const LOCATION_HINTS = ["wnam", "enam", "sam", "weur", "eeur", "apac", "apac-ne", "apac-se", "oc", "afr", "me"] as const;
export const JURISDICTIONS = ["eu", "us", "fedramp", "fedramp-high"] as const;

/** Which object a binding reaches, and where a new one is created. */
export interface Placement {
  readonly namespace?: string | undefined;
  readonly jurisdiction?: string | undefined;
  readonly locationHint?: string | undefined;
}

/** What a client needs to reach one namespace. */
interface BindingTransport {
  readonly url: string;
  readonly fetch: Fetch;
  readonly openSocket: OpenSocket;
}

/** A response on Workers. */
type Upgraded = Response & { readonly webSocket?: (MessageSocket & { accept(): void }) | null };

/** @throws QuorateError `badField` */
export function throughBinding(binding: ObjectBinding, { namespace = "default", jurisdiction, locationHint }: Placement): BindingTransport {
  checkOneOf("jurisdiction", "JURISDICTION", jurisdiction, JURISDICTIONS);
  checkOneOf("locationHint", "LOCATION_HINT", locationHint, LOCATION_HINTS);
  const objects = jurisdiction ? binding.jurisdiction!(jurisdiction) : binding;
  const fetch: Fetch = async (url, init) => {
    try {
      // A stub may stay broken after an error, so each attempt gets its own.
      return await objects.get(objects.idFromName(namespace), locationHint ? { locationHint } : undefined).fetch(url, init);
    } catch (cause) {
      if ((cause as { readonly overloaded?: boolean } | undefined)?.overloaded !== true) throw cause;
      throw new QuorateError("unavailable", "unavailable", "the namespace is overloaded", { overloaded: true }, { cause });
    }
  };
  const openSocket: OpenSocket = async (url, signal) => {
    // The signal must not reach the open socket: the platform would break it, and log an error.
    const opening = new AbortController();
    const unlink = whenAborted(signal, () => opening.abort());
    const response: Upgraded = await fetch(url, { headers: { upgrade: "websocket" }, signal: opening.signal }).finally(unlink);
    const { webSocket } = response;
    // The watch then continues as a stream, whose response has the reason.
    if (!webSocket) throw new Error(await response.text());
    webSocket.accept();
    return messagesOf(webSocket, signal);
  };
  return { url: `${OWNER_ADDRESS}/ns/${encodeURIComponent(namespace)}`, fetch, openSocket };
}

function checkOneOf(field: string, variable: string, value: string | undefined, known: readonly string[]): void {
  if (value && !known.includes(value))
    throw errBadField(field, `${field} is "${value}"; expected one of ${known.join(", ")} (fromEnv reads ${variable})`);
}

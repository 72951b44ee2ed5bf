/**
 * Port: HTTP requests that the store sends to addresses which its users have chosen. The store may reach hosts that they cannot, so an
 * implementation sends only to destinations that the operator allows, follows no redirects, and keeps a bounded part of the response.
 */
import type { Bytes } from "../../bytes/bytes.ts";

/** Where a request goes. */
export interface Destination {
  readonly url: URL;
  /** Name of a Worker's service binding. If set, only the path and the query of `url` matter. */
  readonly binding?: string | undefined;
}

/** A POST request. */
export interface OutboundRequest extends Destination {
  /** With lower-case names, and values in printable ASCII. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Bytes;
  /** For the whole exchange. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** An implementation with `reserve` calls it when the headers of the response arrive, which is when the permit can be released. */
  readonly onHeaders?: (() => void) | undefined;
}

/** A response, or the reason why there is none. One with a status of 2xx counts only when its body has ended. */
export type OutboundResult =
  | {
      readonly status: number;
      /** The header `Retry-After`, as it was received. */
      readonly retryAfter: string | undefined;
      /** The header `Quorate-Retry`. */
      readonly retry?: string | undefined;
      /** The header `Server`. */
      readonly server?: string | undefined;
      /** The header `Quorate-Outcome`. */
      readonly outcome?: string | undefined;
      /** The body, up to the size limit of a report, if the request has asked for one. */
      readonly report?: string | undefined;
      /** The location of a redirect, or the start of the body as far as it is kept. */
      readonly excerpt?: string | undefined;
    }
  | {
      readonly status: null;
      /** Such as `ECONNREFUSED`. Users see it, so it contains no headers and no part of a body. */
      readonly error: string;
      readonly isTimeout?: boolean;
      /** Set if no connection was attempted, or a proxy has refused it. */
      readonly isUnsent?: boolean;
    };

/** A reserved connection. Release it after its request or instead of it. Further calls have no effect. */
export interface Permit {
  release(wasUsed: boolean): void;
}

/** Sends requests on behalf of users. */
export interface Outbound {
  /** The longest timeout, if the platform has a limit. */
  readonly timeoutMsMax?: number;
  /**
   * On a platform with few connections, each `send` needs a permit.
   * @returns from 1 to `max` permits; a promise only if it has to wait for them
   */
  reserve?(destination: string, max: number): Permit[] | Promise<Permit[]>;
  /**
   * Checks a destination without sending anything. `send` checks it again, with the addresses that its name resolves to.
   * @returns why it is refused, in a sentence that names the operator's setting; undefined if it is allowed
   */
  refusal(destination: Destination): string | undefined;
  /** Never rejects: a refused destination, a timeout and an aborted signal are results without a status. */
  send(request: OutboundRequest): Promise<OutboundResult>;
}

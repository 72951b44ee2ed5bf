/** A request that has arrived in the body of another one. It passes the pipeline by itself, with the credentials of its parent. */
import type { QuorateError } from "../../errors.ts";
import type { ApiReply, ApiRequest, Subrequest } from "./exchange.ts";
import type { HeaderList } from "./reply-headers.ts";
import { Exchange } from "./transport.ts";

/** Headers that describe the connection, or the format of the parent's body and reply. All others are inherited. */
const PARENT_ONLY = /^(accept(-.*)?|connection|content-.*|expect|keep-alive|te|trailer|transfer-encoding|upgrade)$/;

export class SubrequestExchange extends Exchange {
  readonly isSubrequest = true;
  /** The size of the target and the headers. */
  readonly headBytes: number;
  readonly fields: readonly string[];
  readonly isSecure: boolean;
  readonly from: string | undefined;
  readonly certificateName: string | undefined;
  readonly whenReading: ApiRequest["whenReading"];
  readonly #parent: Exchange & ApiRequest;
  readonly #request: Subrequest;

  /** @param inherited see `inheritedFields` */
  constructor(parent: Exchange & ApiRequest, inherited: readonly string[], request: Subrequest) {
    super(request.method, parent.base + request.target);
    this.fields = mergeFields(inherited, request.headers);
    this.headBytes = this.fields.reduce((sum, { length }) => sum + length, parent.base.length + request.target.length);
    this.body = request.body;
    this.isSecure = parent.isSecure;
    this.from = parent.from;
    this.certificateName = parent.certificateName;
    this.whenReading = parent.whenReading;
    this.#parent = parent;
    this.#request = request;
  }

  onHangUp(listener: (why?: QuorateError) => void): void {
    this.#request.onHangUp(listener);
  }

  isGone(): boolean {
    return this.#parent.isGone?.() === true;
  }

  hasLeft(): boolean {
    return this.#parent.hasLeft?.() === true;
  }

  /** The CORS headers and the request ID in `completed` are sent once, with the reply to the parent. */
  write({ status, headers: own, body }: ApiReply, completed: HeaderList): void {
    const { location } = own;
    const headers = location?.startsWith("/") === true ? { ...own, location: this.base + location } : own;
    this.#parent.onSubrequestReply?.(status, completed);
    this.#request.onReply({ status, headers, body }); // a copy, because the pipeline releases the body of the original
  }

  /** Nothing to do: the pipeline calls this only if `write` throws. */
  abort(): void {}
}

/** The headers of a request that also apply to its subrequests. */
export function inheritedFields({ fields }: Exchange): string[] {
  return fields.filter((_, at) => !PARENT_ONLY.test(fields[at - (at % 2)]!));
}

/** A header of the subrequest replaces the inherited one. Its value is trimmed, as a transport would do. */
function mergeFields(inherited: readonly string[], own: Subrequest["headers"]): string[] {
  const fields: string[] = [];
  for (let at = 0; at < inherited.length; at += 2) {
    const name = inherited[at]!;
    const isOfOtherTrace = name === "tracestate" && own["traceparent"] !== undefined;
    if (own[name] === undefined && !isOfOtherTrace) fields.push(name, inherited[at + 1]!);
  }
  for (const [name, value] of Object.entries(own)) if (value !== undefined) fields.push(name, value.trim());
  return fields;
}

/** A request that has arrived in the body of another one. It passes the pipeline by itself, with the credentials of its parent. */
import type { QuorateError } from "../../errors.ts";
import type { ApiReply, ApiRequest, Subrequest } from "./exchange.ts";
import { Exchange } from "./transport.ts";

/** Headers that say who is asking, from where, and for which namespace. The others describe only the parent. */
const INHERITED = /^(authorization|host|origin|quorate-namespace|user-agent|sec-fetch-.*|x-forwarded-.*)$/;

export class SubrequestExchange extends Exchange {
  readonly fields: readonly string[];
  readonly isSecure: boolean;
  readonly from: string | undefined;
  readonly certificateName: string | undefined;
  readonly whenReading: ApiRequest["whenReading"];
  readonly #parent: ApiRequest;
  readonly #request: Subrequest;

  /** @param inherited see `inheritedFields` */
  constructor(parent: Exchange & ApiRequest, inherited: readonly string[], request: Subrequest) {
    super(request.method, parent.base + request.target);
    const fields = [...inherited];
    for (const [name, value] of Object.entries(request.headers)) if (value !== undefined) fields.push(name, value);
    this.fields = fields;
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

  write({ status, headers, body }: ApiReply): void {
    this.#request.onReply({ status, headers, body }); // a copy, because the pipeline releases the body of the original
  }

  /** Nothing to do: the pipeline calls this only if `write` throws. */
  abort(): void {}
}

/** The headers of a request that also apply to its subrequests. */
export function inheritedFields({ fields }: Exchange): string[] {
  return fields.filter((_, at) => INHERITED.test(fields[at - (at % 2)]!));
}

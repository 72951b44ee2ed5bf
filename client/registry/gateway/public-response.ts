/** Turns the response of an instance into that of the gateway. Middleware can change its headers. */
import { removeHopByHop } from "./headers.ts";
import { type Route, publicLocation } from "./location.ts";

/** The parts of an instance's response. */
export interface ResponseParts {
  readonly status: number;
  readonly statusText: string;
  /** A copy, which is changed. */
  readonly headers: Headers;
  readonly body: BodyInit | null;
}

/** Whether a response with this status can have a body. */
export const allowsBody = (status: number): boolean => status !== 204 && status !== 205 && status !== 304;

/** Removes what only concerns the connection to the instance, and its address. */
export function publicResponse({ status, statusText, headers, body }: ResponseParts, route: Route): Response {
  removeHopByHop(headers);
  for (const name of ["location", "content-location"]) {
    const location = headers.get(name);
    if (location !== null) headers.set(name, publicLocation(location, route));
  }
  return new Response(allowsBody(status) ? body : null, { status, statusText, headers });
}

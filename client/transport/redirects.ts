/** The rules of `fetch` for redirects, for requests that it has not sent itself. */

/** Whether `fetch` treats a response with this status as a redirect. */
export const isRedirect = (status: number): boolean => [301, 302, 303, 307, 308].includes(status);

/** Takes the first step of a redirect by the rules of `fetch`, which takes the others. */
export function followRedirect(from: URL, to: URL, status: number, init: RequestInit): Promise<Response> {
  if (!/^https?:$/.test(to.protocol)) throw new TypeError("fetch failed", { cause: new Error("a redirect must lead to an HTTP address") });
  const headers = new Headers(init.headers);
  if (to.origin !== from.origin) headers.delete("authorization");
  const becomesGet = status === 303 ? init.method !== "HEAD" : status < 303 && init.method === "POST";
  if (becomesGet) headers.delete("content-type");
  return fetch(to.href, { ...init, headers, ...(becomesGet && { method: "GET", body: null }) });
}

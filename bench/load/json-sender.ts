/** Sends JSON requests with `fetch`. */

/** Sends a request. @returns its JSON @throws Error unless the status is 2xx */
export type Send = <T = unknown>(method: string, path: string, body?: string | object) => Promise<T>;

/** @param url precedes the path of each request */
export function jsonSender(url: string, headers: Record<string, string> = {}): Send {
  return async <T>(method: string, path: string, body: string | object = {}): Promise<T> => {
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  };
}

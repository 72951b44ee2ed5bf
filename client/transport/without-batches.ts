/** For handlers that forward requests to a store. Middleware in front of them could not check the calls in a batch, so they serve none. */

const OFFER = "quorate-calls";
const BATCH_PATH = /^(\/ns\/[^/]+)?\/v1\/calls$/;

/** @param path as sent, without the query @returns the refusal if it is the path of batches. Clients then send each call by itself */
export function refuseBatch(path: string): Response | undefined {
  // A further proxy may decode the path.
  const decoded = path.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  if (!BATCH_PATH.test(decoded)) return undefined;
  const detail = "this address can have middleware, so send each call by itself";
  const problem = {
    type: "urn:quorate:problem:unsupported",
    title: "Not Implemented",
    status: 501,
    detail,
    code: "unsupported",
    outcome: "none",
  };
  return new Response(JSON.stringify(problem), { status: problem.status, headers: { "content-type": "application/problem+json" } });
}

/** Removes the header with which a store offers batches. */
export function withoutBatchOffer(response: Response): Response {
  if (!response.headers.has(OFFER)) return response;
  const copy = new Response(response.body, response);
  copy.headers.delete(OFFER);
  return copy;
}

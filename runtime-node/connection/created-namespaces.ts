/** Tells the user of a namespace that a command has created as a side effect, because its name may be mistyped. */
import { CREATED_HEADER } from "../../core/api/http/choose-namespace.ts";
import { printError } from "../visible-text.ts";
import type { NodeFetch } from "./node-fetch.ts";

/** Prints the note. */
export function noteCreatedNamespace(name: string): void {
  printError(`Note: created the namespace ${name}, which did not exist.`);
}

/** Prints the note when a response reports a new namespace. Concurrent writes all report it, so it is printed once. */
export function notingCreatedNamespace(net: NodeFetch): NodeFetch {
  let isNoted = false;
  const fetch: NodeFetch["fetch"] = async (url, init) => {
    const response = await net.fetch(url, init);
    const name = response.headers.get(CREATED_HEADER);
    if (name !== null && !isNoted) {
      isNoted = true;
      noteCreatedNamespace(name);
    }
    return response;
  };
  return { ...net, fetch };
}

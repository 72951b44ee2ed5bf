/** Combines two optional abort signals. */

/** It has no listener that would have to be removed, but costs as much as a seventh of a gateway's request. */
export function eitherSignal(first: AbortSignal | undefined, second: AbortSignal | undefined): AbortSignal | undefined {
  return first && second ? AbortSignal.any([first, second]) : (first ?? second);
}

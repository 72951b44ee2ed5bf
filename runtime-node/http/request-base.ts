/** Remembers the part of a path that has selected the namespace of a request, because a `Location` in the reply has to begin with it. */
import type { IncomingMessage } from "node:http";

const bases = new WeakMap<IncomingMessage, string>();

/** @param base such as `/ns/orders` */
export const setBase = (request: IncomingMessage, base: string): void => void bases.set(request, base);

/** Returns an empty string if nothing was taken out of the path. */
export const baseOf = (request: IncomingMessage): string => bases.get(request) ?? "";

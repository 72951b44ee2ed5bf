/** Selects the HMAC implementation for deliveries. On Node, Web Crypto uses the thread pool, which costs far more than the hash itself. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type Hmac, webHmac } from "../../core/bytes/hmac.ts";

interface NodeHmac {
  update(data: Bytes, encoding: "latin1"): NodeHmac;
  digest(encoding: "latin1"): Bytes;
}

interface NodeCrypto {
  createHmac(algorithm: "sha256", key: Bytes, options: { encoding: "latin1" }): NodeHmac;
}

interface Globals {
  readonly navigator?: { readonly userAgent?: string };
  readonly process?: { getBuiltinModule?(name: string): unknown };
}

/** An import would break bundles for other runtimes. Edge runtimes may have a `process` whose functions throw, hence the user agent. */
function findNodeCrypto(globals: Globals): NodeCrypto | undefined {
  if (globals.navigator?.userAgent?.startsWith("Node.js/") !== true) return undefined;
  return globals.process?.getBuiltinModule?.("node:crypto") as NodeCrypto | undefined;
}

/** Hashes on the calling thread on Node, and with Web Crypto elsewhere. */
export const platformHmac: Hmac = (key) => {
  const native = findNodeCrypto(globalThis as Globals);
  if (native === undefined) return webHmac(key);
  return async (message) => native.createHmac("sha256", key, { encoding: "latin1" }).update(message, "latin1").digest("latin1");
};

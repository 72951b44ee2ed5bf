/** A socket or timer retains the stores of `AsyncLocalStorage` in which it was created, and with them all that an app has put there. */
import { type RunInContext, builtIn, isNode } from "./modules.ts";

const contextOfImport = (): RunInContext =>
  isNode() ? builtIn("async_hooks").AsyncLocalStorage.snapshot() : (task, ...args) => task(...args);

/** Runs a task in the asynchronous context in which the client was imported. Use it to create what outlives a request. */
export const outsideRequests: RunInContext = /* @__PURE__ */ contextOfImport();

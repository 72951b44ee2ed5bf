/** The entry point `quorate/browser`. */
export { serveStore } from "./service-worker.ts";
export { type BrowserStore, type StoreOptions, openStore } from "./store.ts";

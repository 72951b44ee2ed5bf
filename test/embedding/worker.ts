/** A Worker that adds middleware to the store's own app, and mounts it. */
import { Hono } from "hono";
import { store } from "quorate/worker";
import { middleware } from "./middleware.ts";

export { QuorateDirectory, QuorateNamespace } from "quorate/worker";

store.use(...middleware);
export default new Hono().route("/store", store);

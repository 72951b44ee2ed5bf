/**
 * `quorate/worker`: embeds the store in your own Worker. Export both classes, and mount the store in a Hono app:
 *
 *     import { store } from "quorate/worker";
 *     export { QuorateDirectory, QuorateNamespace } from "quorate/worker";
 *     app.route("/store", store);
 *
 * Platform types are declared here, since they differ between projects.
 */
import type { ObjectBinding } from "../client/transport/binding.ts";
import { type QuorateApp, mountable } from "../core/api/app/mountable.ts";
import { log } from "./log.ts";
import type { Env } from "./settings.ts";
import worker, { QuorateDirectory as Directory, QuorateNamespace as Namespace } from "./worker.ts";

export type { ObjectBinding, QuorateApp };

/** What the store needs in the environment of the Worker. The text variables are optional. */
export interface StoreBindings {
  readonly NAMESPACES: ObjectBinding;
  readonly DIRECTORY: ObjectBinding;
  /** The web console's files, for a Worker that is bundled from Quorate's sources. The package contains them, and ignores this. */
  readonly CONSOLE?: { fetch(url: string): Promise<Response> };
  /** An R2 bucket that enables backups. */
  readonly BACKUPS?: object;
}

/** A class of Durable Objects. Only the platform creates them. */
export type ObjectClass = new (state: never, env: never) => { fetch(request: Request): Response | Promise<Response> };

/** An instance of such a class. `wrangler types` names it as the type argument of a binding, which must have this brand. */
export interface ObjectInstance {
  readonly __DURABLE_OBJECT_BRAND: never;
  fetch(request: Request): Response | Promise<Response>;
}

/** One store with its own keys, users and quota. */
export const QuorateNamespace: ObjectClass = Namespace;
export type QuorateNamespace = ObjectInstance;
/** The list of all namespaces. */
export const QuorateDirectory: ObjectClass = Directory;
export type QuorateDirectory = ObjectInstance;

/** Handles a request to the store, as the Worker of this package does. */
export function fetchStore(request: Request, bindings: StoreBindings): Promise<Response> {
  return worker.fetch(request, bindings as unknown as Env);
}

/** All APIs of the store as a Hono app, to be mounted at any path. */
export const store: QuorateApp<{ Bindings: StoreBindings }> = mountable<{ Bindings: StoreBindings }>(fetchStore, (error, { path }) =>
  log("error", "a request failed", { url: path, error }),
);

export default { fetch: fetchStore };

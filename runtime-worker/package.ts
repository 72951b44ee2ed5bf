/**
 * The hosted store as a part of somebody's own Worker: `quorate/worker`. The Worker exports both classes, and serves the store at a path of
 * its Hono app:
 *
 *     import { store } from "quorate/worker";
 *     export { QuorateDirectory, QuorateNamespace } from "quorate/worker";
 *     app.route("/store", store);
 *
 * Types of the platform are described here, since not every Worker has the same ones.
 */
import type { ObjectBinding } from "../client/binding.ts";
import { type QuorateApp, mountable } from "../core/api/app/mountable.ts";
import type { Env } from "./settings.ts";
import worker, { QuorateDirectory as Directory, QuorateNamespace as Namespace } from "./worker.ts";

export type { ObjectBinding, QuorateApp };

/** What the store needs in the environment of the Worker. The text variables are optional. */
export interface StoreBindings {
  readonly NAMESPACES: ObjectBinding;
  readonly DIRECTORY: ObjectBinding;
  /** The files of the web console, as static assets. Without them, there is none. */
  readonly CONSOLE?: { fetch(url: string): Promise<Response> };
  /** A bucket of R2 for backups. Without it, there are none. */
  readonly BACKUPS?: object;
}

/** A class of Durable Objects. Only the platform creates them. */
export type ObjectClass = new (state: never, env: never) => { fetch(request: Request): Response | Promise<Response> };

/** One store with its own keys, users and quota. */
export const QuorateNamespace: ObjectClass = Namespace;
/** The list of all namespaces. */
export const QuorateDirectory: ObjectClass = Directory;

/** Answers a request to the store, as the Worker of this package does. */
export function fetchStore(request: Request, bindings: StoreBindings): Promise<Response> {
  return worker.fetch(request, bindings as unknown as Env);
}

/** All APIs of the store as a Hono app, to be mounted at any path. */
export const store: QuorateApp<{ Bindings: StoreBindings }> = mountable<{ Bindings: StoreBindings }>(fetchStore);

export default { fetch: fetchStore };

/** Points a user to the namespaces when a command finds nothing in the default store, because apps keep their data in namespaces. */
import { DEFAULT_NAMESPACE } from "../../core/store/default-namespace.ts";
import { printError } from "../visible-text.ts";
import type { Cluster } from "../connection/cluster.ts";
import { listNamespaces } from "../connection/namespaces.ts";
import { addressedStore, endpointsFlag, namesText } from "./whole-cluster.ts";

/** The note of one command, on standard error. */
export class NamespaceHint {
  readonly #cluster: Cluster;
  #printing: Promise<void> | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Prints the note in the background, at most once. There is none if the endpoints select a store, or the caller may not list namespaces. */
  give(): void {
    if (addressedStore(this.#cluster) === undefined) this.#printing ??= this.#print();
  }

  /** Resolves when the note is printed, or there is none. Never rejects. */
  async settled(): Promise<void> {
    await this.#printing;
  }

  async #print(): Promise<void> {
    const cluster = this.#cluster;
    // The members are asked directly, because some commands work without a leader. The command's result stands if none answers.
    const listed = await Promise.any(cluster.settings.endpoints.map((at) => listNamespaces(cluster, at))).catch(() => []);
    const names = listed.map(({ name }) => name);
    if (names.length === 0) return;
    const selection = endpointsFlag(cluster, names.length === 1 ? names[0]! : "NAME");
    const advice = `For an app, pass ${selection}. The path /ns/${DEFAULT_NAMESPACE} hides this note`;
    printError(`Note: this is the default store, not ${namesText(names)}. ${advice}`);
  }
}

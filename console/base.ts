/** Base URLs of the console and its store. They can have any path prefix if the store is mounted in a host application. */

/** Path of the console, such as `/console/`. All scripts are in its folder `assets`. */
export const ROOT = new URL("../", import.meta.url).pathname;

/** URL of the store, without a slash at its end. */
export const STORE = new URL("../../", import.meta.url).href.slice(0, -1);

/** Name of the namespace, as the server has put it into the page. undefined for the default store. */
export const NAMESPACE = document.querySelector<HTMLMetaElement>("meta[name=quorate-namespace]")?.content;

/** What selects the namespace at the URL of a member. */
export const NAMESPACE_PATH = NAMESPACE === undefined ? "" : `/ns/${NAMESPACE}`;

/** URL of the whole cluster: that of the store without `/ns/NAME`. */
export const CLUSTER = STORE.replace(new RegExp(`/ns/${NAMESPACE ?? "default"}$`), "");

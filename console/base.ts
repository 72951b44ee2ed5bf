/** Base URLs of the console and its store. They can have any path prefix if the store is mounted in a host application. */

/** Path of the console, such as `/console/`. All scripts are in its folder `assets`. */
export const ROOT = new URL("../", import.meta.url).pathname;

/** URL of the store, without a slash at its end. */
export const STORE = new URL("../../", import.meta.url).href.slice(0, -1);

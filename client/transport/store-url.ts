/** The address of a store, to which the paths of requests are appended. */
import { errBadField } from "../../core/errors.ts";

/** Excludes a query or fragment, which would precede the appended path, and credentials, which `fetch` rejects. */
const ADDRESS = /^https?:\/\/[^/?#@]+(\/[^?#]*)?$/;

/** Returns the address without trailing slashes. @throws QuorateError `badField` */
export function storeUrl(url: string): string {
  if (!URL.canParse(url) || !ADDRESS.test(url)) {
    const shown = JSON.stringify(url)?.replace(/\/\/.*@/, "//…@"); // without a password
    throw errBadField("url", `url must begin with http:// or https://, and have no user, query or fragment; it is ${shown}`);
  }
  return url.replace(/\/+$/, "");
}

/** Header names of HTTP/1.1 in the letter case of etcd's server. Scripts search its replies for `X-Etcd-Index` as plain text. */

const OF_ETCD = /^\/(?:v2|v3|v3beta|version|health|metrics)(?:\/|$)/;
const known = new Map<string, string>();

/** @param path decides: the names of v1 are in lower case on all platforms */
export function casedAs(path: string): (name: string) => string {
  return OF_ETCD.test(path) ? capitalised : same;
}

const same = (name: string): string => name;

/** The names come from routes, so there are few. */
function capitalised(name: string): string {
  let found = known.get(name);
  if (found === undefined) known.set(name, (found = name.replace(/(^|-)[a-z]/g, (first) => first.toUpperCase())));
  return found;
}

/**
 * Rendezvous hashing (Thaler and Ravishankar, 1998): each node gets a score for a key, and the highest score wins. If a node leaves, only
 * its keys move, and they are spread evenly over the other nodes, or in proportion to their weights (Schindelhauer and Schomaker, 2005).
 */

/** Returns the node that a key belongs to; undefined if there is none. @param weight of a node; 0: it gets no keys. Default: all equal */
export function highest<T extends { readonly id: string }>(
  key: string,
  nodes: Iterable<T>,
  weight: (node: T) => number = () => 1,
): T | undefined {
  let best: T | undefined;
  let most = -1;
  for (const node of nodes) {
    const weighs = weight(node);
    if (!(weighs > 0)) continue;
    const score = weighs / -Math.log(unitHash(`${node.id}\n${key}`));
    // With equal scores, the result does not depend on the order of the nodes.
    if (score > most || (score === most && node.id < best!.id)) [best, most] = [node, score];
  }
  return best;
}

/**
 * Returns a number above 0 and below 1 that depends only on the text: FNV-1a, followed by the last mixing step of MurmurHash3, because the
 * high bits of FNV alone vary too little.
 */
function unitHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32;
}

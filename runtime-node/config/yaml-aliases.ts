/**
 * Expands the aliases and merge keys (`<<`) of a YAML document. The library does so only when it converts nodes to plain values, which have
 * neither line numbers nor the spelling of numbers.
 */
import { type Document, type Node, Pair, YAMLMap, YAMLSeq, isAlias, isMap, isScalar, isSeq } from "yaml";

/** Nested or recursive aliases let a short file expand without bound. */
const ALIASES_MAX = 1_000;

/** Creates the error for a problem at an offset in the text. */
type Refuse = (offset: number, why: string) => Error;

/** Returns the contents of each document as nodes without aliases and merge keys. @throws what `refuse` returns */
export function expandAliases(documents: readonly Document[], refuse: Refuse): unknown[] {
  let remaining = ALIASES_MAX;
  /** The nodes that are being expanded for an alias. */
  const open = new Set<Node>();
  const expand = (node: unknown, document: Document): unknown => {
    if (isAlias(node)) {
      const target = node.resolve(document);
      if (target === undefined) throw refuse(offsetOf(node), `there is no &${node.source}, for which *${node.source} stands`);
      if (--remaining < 0 || open.has(target)) throw refuse(offsetOf(node), "its aliases expand to too many values");
      open.add(target);
      const expanded = expand(target, document);
      open.delete(target);
      return expanded;
    }
    if (isSeq(node)) return Object.assign(new YAMLSeq(), { range: node.range, items: node.items.map((item) => expand(item, document)) });
    if (!isMap(node)) return node;
    const pairs = node.items.map(({ key, value }) => new Pair(expand(key, document), expand(value, document)));
    return Object.assign(new YAMLMap(), { range: node.range, items: merged(pairs, refuse) });
  };
  return documents.map((document) => expand(document.contents, document));
}

/** A mapping's own keys override merged ones regardless of order, and in a list of merged mappings the earlier one wins. */
function merged(pairs: readonly Pair[], refuse: Refuse): Pair[] {
  const names = new Set(pairs.filter((pair) => !isMerge(pair)).map(nameOf));
  return pairs.flatMap((pair) => {
    if (!isMerge(pair)) return [pair];
    return (isSeq(pair.value) ? pair.value.items : [pair.value]).flatMap((source) => {
      if (!isMap(source)) throw refuse(offsetOf(pair.key), "a merge key (<<) needs a mapping or a list of mappings, such as <<: *defaults");
      const added = source.items.filter((item) => !names.has(nameOf(item)));
      for (const item of added) names.add(nameOf(item));
      return added;
    });
  });
}

/** In quotes, as in JSON, `<<` is an ordinary key. */
const isMerge = ({ key }: Pair): boolean => isScalar(key) && key.type === "PLAIN" && key.source === "<<";

const nameOf = ({ key }: Pair): unknown => (isScalar(key) ? key.source : key);

const offsetOf = (node: unknown): number => (node as Node).range?.[0] ?? 0;

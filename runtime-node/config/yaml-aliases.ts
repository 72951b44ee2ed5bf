/**
 * Expands the aliases and merge keys (`<<`) of a YAML document. The library does so only when it converts nodes to plain values, which have
 * neither line numbers nor the spelling of numbers.
 */
import { type Document, type Node, Pair, Schema, type Tags, YAMLMap, YAMLSeq, isAlias, isMap, isNode, isPair, isScalar, isSeq } from "yaml";

/** The text that all aliases of a file stand for. Nested aliases would let a short file expand without bound. */
const ADDED_MIB_MAX = 16;
const TOO_MANY = `its aliases expand to too many values: they may stand for at most ${ADDED_MIB_MAX} MiB of text`;

const ORDERED_MAP = "tag:yaml.org,2002:omap";
const PAIRS = new Schema({ resolveKnownTags: true }).knownTags["tag:yaml.org,2002:pairs"]!;

/** Options of the parser that leave repeated names to `expandAliases`. The library compares each name with every other. */
export const UNCHECKED_NAMES = { uniqueKeys: false, customTags: (tags: Tags): Tags => [{ ...PAIRS, tag: ORDERED_MAP }, ...tags] };

/** Creates the error for a problem at an offset in the text. */
type Refuse = (offset: number, why: string) => Error;

/** An expanded node, with the length of its text after the expansion. */
interface Anchor {
  node?: unknown;
  length: number;
}

/**
 * Returns the contents of each document as nodes without aliases, merge keys and repeated names. Aliases of one anchor share a node.
 * @throws what `refuse` returns
 */
export function expandAliases(documents: readonly Document[], refuse: Refuse): unknown[] {
  let added = 0;
  // `Alias.resolve` would search the whole document each time.
  const anchors = new Map<string, Anchor>();
  const expand = (node: unknown): unknown => {
    if (isAlias(node)) {
      const anchor = anchors.get(node.source);
      if (anchor === undefined) throw refuse(offsetOf(node), `there is no &${node.source}, for which *${node.source} stands`);
      added += anchor.length;
      if (added > ADDED_MIB_MAX * 2 ** 20) throw refuse(offsetOf(node), TOO_MANY);
      return anchor.node;
    }
    if (!isNode(node) || node.anchor === undefined) return expandItems(node);
    const before = added;
    const [start, end] = node.range ?? [0, 0];
    const anchor: Anchor = { length: Infinity }; // for an alias within the node itself
    anchors.set(node.anchor, anchor);
    anchor.node = expandItems(node);
    anchor.length = end - start + added - before;
    return anchor.node;
  };
  const expandItems = (node: unknown): unknown => {
    if (isSeq(node) && node.tag === ORDERED_MAP) refuseRepeatedNames(node.items.filter(isPair), refuse);
    if (isSeq(node)) return Object.assign(new YAMLSeq(), { range: node.range, items: node.items.map((item) => expand(item)) });
    // The items of !!omap and !!pairs are bare pairs.
    const items = isPair(node) ? [node] : isMap(node) ? node.items : undefined;
    if (items === undefined) return node;
    const pairs = items.map(({ key, value }) => new Pair(expand(key), expand(value)));
    refuseRepeatedNames(pairs, refuse);
    return Object.assign(new YAMLMap(), { range: (node as Node).range, items: merged(pairs, refuse) });
  };
  return documents.map((document) => {
    anchors.clear();
    return expand(document.contents);
  });
}

/** See `UNCHECKED_NAMES`. */
function refuseRepeatedNames(pairs: readonly Pair[], refuse: Refuse): void {
  const names = new Set<unknown>();
  for (const pair of pairs) {
    if (isScalar(pair.key) && typeof pair.key.value === "symbol") continue; // YAML 1.1 allows several merge keys
    const name = nameOf(pair);
    if (names.has(name)) throw refuse(offsetOf(pair.key), `the name ${JSON.stringify(name)} occurs twice; remove one of them`);
    names.add(name);
  }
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

const offsetOf = (node: unknown): number => (node as Node | null)?.range?.[0] ?? 0;

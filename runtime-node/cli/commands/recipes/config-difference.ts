/** The difference between a configuration and the values to publish. */
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { parseExactly } from "../../../../core/exact-json.ts";
import type { ConfigChange, ConfigSnapshot } from "../../../../core/recipes/config/config.ts";
import { parseConfigValue } from "../../../../core/recipes/config/values.ts";
import { inOneLine } from "../../../visible-text.ts";
import { goQuote } from "../../output/go-quote.ts";
import type { Shown } from "../../output/printer.ts";

interface Difference {
  readonly before: ConfigSnapshot;
  readonly changes: readonly ConfigChange[];
  /** Keys that are written although their values do not change. */
  readonly repeated: readonly string[];
  /** Keys that the file lacks. */
  readonly kept: readonly string[];
  /** undefined: nothing was published. */
  readonly publishedAt: number | undefined;
  /** false: only the keys are printed, because values may be secrets. */
  readonly showsValues: boolean;
}

/** The change of one key. null: it has no value. */
interface Row {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
}

/** The changes that give keys the wanted values. Each requires that its key is still as it was read. */
export function changesTo({ entries }: ConfigSnapshot, wanted: ReadonlyMap<string, Bytes | null>): ConfigChange[] {
  return [...wanted]
    .filter(([key, value]) => compactJson(value) !== compactJson(entries.get(key)?.value))
    .map(([key, value]) => ({ key, value, ifRevision: entries.get(key)?.revision ?? 0 }));
}

/** The output of `config publish`. */
export function shownDifference({ before, changes, repeated, kept, publishedAt, showsValues }: Difference): Shown {
  const rows = changes.map(({ key, value }) => ({ key, before: compactJson(before.entries.get(key)?.value), after: compactJson(value) }));
  const keysOnly = rows.map((row) => ({ key: row.key, change: kindOf(row) }));
  const lines = showsValues ? rows.flatMap(linesOf) : keysOnly.map(({ key, change }) => `${change} ${key}`);
  if (repeated.length > 0) lines.push(`unchanged, but written again in case readers hold it back: ${repeated.join(", ")}`);
  if (kept.length > 0) lines.push(`kept, although not in the file: ${kept.join(", ")} (the argument KEY= deletes a key)`);
  if (publishedAt !== undefined) lines.push(`published at revision ${publishedAt}`);
  else lines.push(changes.length + repeated.length === 0 ? "no changes to publish" : "dry run: nothing was published");
  return {
    simple: () => utf8Encode(lines.map((line) => `${inOneLine(line)}\n`).join("")),
    json: () => ({
      ...(publishedAt !== undefined && { revision: publishedAt }),
      changes: showsValues ? rows : keysOnly,
      ...(repeated.length > 0 && { repeated }),
      kept,
    }),
  };
}

/** The lines of one key in a difference. */
export function linesOf({ key, before, after }: Row): string[] {
  return [...(before === null ? [] : [`- ${key}=${before}`]), ...(after === null ? [] : [`+ ${key}=${after}`])];
}

function kindOf({ before, after }: Row): "added" | "changed" | "deleted" {
  if (before === null) return "added";
  return after === null ? "deleted" : "changed";
}

/** Compact JSON, so that the type is visible and spacing is no difference. null: there is no value. */
export function compactJson(stored: Bytes | null | undefined): string | null {
  if (stored === null || stored === undefined) return null;
  const value = parseConfigValue(stored, parseExactly);
  return value === undefined ? goQuote(stored) : JSON.stringify(value);
}

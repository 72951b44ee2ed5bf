import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { unsliced } from "../../flow/steps.ts";
import { tagOf } from "../follow.ts";
import type { RegistryChange } from "./read-registry.ts";
import type { Entry } from "./registry.ts";
import { WatchedList } from "./watched-list.ts";

const isShown = ({ value }: Entry): boolean => value["state"] === "shown";
const writes = fc.dictionary(fc.constantFrom(..."abcde"), fc.constantFrom("shown", "hidden", "gone"), { minKeys: 1 });

test("update() converts only what has changed, and gives the list and the ETag of a whole conversion", () => {
  const property = fc.property(fc.array(writes, { minLength: 10 }), (revisions) => {
    const convert = vi.fn((entry: Entry) => (isShown(entry) ? entry : undefined));
    const list = new WatchedList(convert);
    const entries = new Map<string, Entry>();
    for (const [at, written] of revisions.entries()) {
      const revision = at + 1;
      const changes = Object.entries(written).map(([id, state]): RegistryChange => {
        const before = entries.get(id);
        if (state === "gone" && entries.delete(id)) return { type: "leave", entry: before!, before };
        const entry = { id, value: { state }, lease: "0", incarnation: 1, revision };
        entries.set(id, entry);
        return { type: before === undefined ? "join" : "update", entry, before };
      });
      convert.mockClear();
      const result = unsliced(list.update({ entries, revision, changes }));
      const items = [...entries.values()].filter(isShown);
      expect(result).toEqual({ items, etag: tagOf(items) });
      expect(convert.mock.calls.length).toBeLessThanOrEqual(changes.length);
      // The caller may modify its array.
      result.items.reverse();
    }
  });
  fc.assert(property);
});

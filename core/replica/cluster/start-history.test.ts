import { expect, test } from "vitest";
import { StartHistory, forgetsStart } from "./start-history.ts";

const META = { name: "", peerUrls: [], clientUrls: [] };
const starts = (...boots: number[]) => boots.map((boot) => ({ boot, id: 100 + boot }));

test.each([
  ["nothing is published yet", {}, 1, starts(1), false],
  ["a later start remembers the published one", { boot: 3, start: 103 }, 4, starts(2, 3, 4), false],
  ["the published start itself", { boot: 3, start: 103 }, 3, starts(2, 3), false],
  ["a lower number", { boot: 3, start: 103 }, 2, starts(1, 2), true],
  ["the same number of another start", { boot: 3, start: 999 }, 3, starts(2, 3), true],
  ["a later start that does not know the published one", { boot: 3, start: 999 }, 4, starts(2, 3, 4), true],
  ["more starts since than the disk remembers", { boot: 3, start: 103 }, 20, starts(13, 14, 20), false],
  ["a copy that claims nothing", { boot: 3, start: 999 }, 1_000_000, starts(1_000_000), false],
  ["a member of a release before 0.2", { boot: 3, start: 103 }, 4, undefined, false],
  ["published by a release before 0.2", { boot: 3 }, 4, starts(2, 4), false],
])("forgetsStart(): %s", (_what, meta, boot, claimed, forgets) => {
  expect(forgetsStart({ ...META, ...meta }, boot, claimed)).toBe(forgets);
});

test("publisher() identifies the start that published the values in the configuration", () => {
  const own = new StartHistory({ boot: 4, starts: starts(3, 4) }, 104);
  expect(own.publisher(META)).toBe("earlier");
  expect(own.publisher({ ...META, boot: 3, start: 103 })).toBe("earlier");
  expect(own.publisher({ ...META, boot: 4, start: 104 })).toBe("this");
  expect(own.publisher({ ...META, boot: 4 })).toBe("this"); // by a leader of a release before 0.2
  expect(own.publisher({ ...META, boot: 4, start: 5 })).toBe("other");
  expect(own.publisher({ ...META, boot: 5 })).toBe("other");
});

test("disown() drops all claims but the current start, once", () => {
  const own = new StartHistory({ boot: 4, starts: starts(3, 4) }, 104);
  expect(own.disown()).toBe(true);
  expect(own.known).toEqual(starts(4));
  expect(own.disown()).toBe(false);
});

import { expect, test } from "vitest";
import { bundleFor } from "./bundle-for.ts";

test.each([
  ["get a", "short"],
  ["--endpoints store:2379 --user=ann put a 1", "short"],
  ["--endpoints get serve", "all"],
  ["--user get queue list", "all"],
  ["--debug queue put q", "all"],
  ["config get app", "all"],
  ["--endpoints", "all"],
])("quorate %s loads the bundle %s", (line, bundle) => expect(bundleFor(line.split(" "))).toBe(bundle));

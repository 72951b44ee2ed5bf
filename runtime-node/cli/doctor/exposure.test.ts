import { expect, test } from "vitest";
import { judgeExposure } from "./exposure.ts";

test.each([
  [undefined, "", []],
  ["authenticated", "s3://backups", []],
  ["authenticated", "", [/none are scheduled/]],
  ["refused", "s3://backups", [/a refuses other machines/]],
  ["open", "", [/everyone who reaches a/, /none are scheduled/]],
] as const)("exposure %s with the backup destination %j", (exposure, place, expected) => {
  const findings = judgeExposure([{ name: "a", exposure, settings: { "backup-to": place } }]);
  expect(findings.map(({ found }) => found)).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
});

import { expect, test } from "vitest";
import { referencedVariable } from "./variable-references.ts";

test.each([
  [["%PATH%"], "PATH"],
  [["100%", "%path:a=", "b%"], "path"],
  [["%20%cmdcmdline:~-1%"], "cmdcmdline"],
  [["caf%C3%A9", "50%"], undefined],
  [["%PATH:"], undefined],
])("referencedVariable() of %j is %s", (args, name) => {
  expect(referencedVariable(args, { Path: "C:\\bin" })).toBe(name);
});

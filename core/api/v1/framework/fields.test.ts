/** The spellings of flags in a query. */
import { expect, test } from "vitest";
import { isLocalRead } from "../../local-reads.ts";
import { flagParam } from "./fields.ts";

test.for(Object.entries({ "": true, 1: true, true: true, True: true, 0: false, false: false, False: false }))(
  "the flag value '%s' means %s",
  ([text, isOn]) => {
    expect(flagParam.parse(text)).toBe(isOn);
    expect(isLocalRead({ query: `serializable=${text}` })).toBe(isOn);
  },
);

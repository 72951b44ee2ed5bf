import { expect, test } from "vitest";
import type { Hold } from "../../../../core/recipes/session/hold.ts";
import { runWhileHeld } from "./hold-command.ts";

test("the command is terminated if the hold is lost while it starts", async () => {
  const lost = new AbortController();
  const hold = { signal: lost.signal } as Hold;
  // The variables are read after the first check of the hold, and before the command starts.
  const env = {
    get QUORATE_FENCE(): string {
      lost.abort(new Error("its lease expired"));
      return "1";
    },
  };
  await expect(runWhileHeld(hold, ["sleep", "1000"], env)).rejects.toThrow("lost while sleep was running, and the command was ended");
});

/** Every name that a program, a script or a dashboard of the newest release can use is still there. Needs no Git history. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { NEWEST_RELEASE } from "../helpers/release.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";
import { STORED_NAMES, findMissingNames, listNames } from "./names.ts";
import type { Surface } from "./surface.ts";

/** The names were stored on Linux, and these metrics are read from /proc. */
const LINUX_ONLY = /^metrics: (os_fd_|process_(heap|max_fds|network|open_fds|virtual_memory))/;

test(`the release ${NEWEST_RELEASE} has no function, command, setting, route or metric that this build lacks`, async () => {
  const released = JSON.parse(readFileSync(STORED_NAMES, "utf8")) as Surface;
  const current = await listNames(PROJECT_ROOT);
  for (const kind of Object.keys(current)) expect(released[kind as keyof Surface].length, kind).toBeGreaterThan(30);
  expect(findMissingNames(released, current).filter((name) => process.platform === "linux" || !LINUX_ONLY.test(name))).toEqual([]);
});

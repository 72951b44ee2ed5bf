/** Runs this checkout's simulation on the product of another commit, to show that the checks find the bugs that it had. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { hasRelease, unpackRelease } from "../../helpers/release.ts";
import { PROJECT_ROOT } from "../../helpers/start-quorate.ts";
import type { SdkFlags, mainSdk } from "./cli.ts";

/** These files import the product by relative paths, so their copies load that of the release. */
const HARNESS = ["test/simulation", "test/helpers/lab-cluster.ts"];

/** @returns the exit code @throws Error if the clone lacks the commit */
export async function mainOnRelease(commit: string, flags: SdkFlags): Promise<number> {
  if (!hasRelease(commit)) throw new Error(`--release ${commit}: this clone has no such commit`);
  const directory = unpackRelease(commit);
  for (const path of HARNESS) cpSync(join(PROJECT_ROOT, path), join(directory, path), { recursive: true });
  const copy = (await import(pathToFileURL(join(directory, "test/simulation/sdk/cli.ts")).href)) as { mainSdk: typeof mainSdk };
  return copy.mainSdk({ ...flags, keepGoing: true });
}

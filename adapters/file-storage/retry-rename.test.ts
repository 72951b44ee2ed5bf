import { expect, test } from "vitest";
import { retryRename } from "./retry-rename.ts";

test.each([
  { platform: "win32", errors: ["EPERM", "EBUSY"], result: "renamed" },
  { platform: "win32", errors: ["EPERM", "EPERM", "EACCES"], result: "EACCES" },
  { platform: "win32", errors: ["ENOENT"], result: "ENOENT" },
  { platform: "linux", errors: ["EPERM"], result: "EPERM" },
] as const)("retryRename() with two retries on $platform, after $errors: $result", async ({ platform, errors, result }) => {
  const left: string[] = [...errors];
  const rename = (): Promise<void> =>
    left.length === 0 ? Promise.resolve() : Promise.reject(Object.assign(new Error("failed"), { code: left.shift() }));
  const outcome = await retryRename(rename, platform, [0, 0]).then(
    () => "renamed",
    ({ code }: NodeJS.ErrnoException) => code,
  );
  expect(outcome).toBe(result);
});

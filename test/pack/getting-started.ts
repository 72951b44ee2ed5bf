/** The pages of docs/getting-started that begin in an empty folder. Runs as part of pack.test.ts, so that each package is built once. */
import { isAbsolute, join } from "node:path";
import { describe, test } from "vitest";
import { FROM_EMPTY_FOLDER } from "../docs/empty-folder-pages.ts";
import { DEPTH } from "../helpers/depth.ts";
import { runtime } from "../helpers/runtimes.ts";
import { followPage } from "./follow-page.ts";
import { INSTALL_MS, newProject, packedClient, packedServer } from "./install.ts";

/** These install Wrangler or Next.js, which are hundreds of megabytes. */
const LARGE = ["cloudflare-workers.md", "nextjs-vercel.md"];

describe("getting started", () => {
  test.for(FROM_EMPTY_FOLDER)("%s works as written", { timeout: 4 * INSTALL_MS }, async (page, { skip }) => {
    if (LARGE.includes(page) && DEPTH < 1) skip("runs only at full depth, because of its downloads");
    const deno = page === "deno.md" ? (runtime("deno")?.command ?? skip("Deno is not available")) : undefined;
    await followPage(page, {
      tarballs: [packedServer().tarball, packedClient().tarball],
      ...(page !== "installation.md" && { command: join(newProject(), "node_modules", ".bin", "quorate") }),
      programs: deno !== undefined && isAbsolute(deno) ? [deno] : [],
    });
  });
});

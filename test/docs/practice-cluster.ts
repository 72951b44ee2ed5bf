/** The sections of the manual that tests play apart from their page. */
import { type Block, blocksOf } from "../../docs/examples/session.ts";
import { WAIT_TIMEOUT_MS } from "../helpers/wait-timeout.ts";
import { PAGES } from "./pages.ts";

/** Timeout of a command in a session. It exceeds the wait for a cluster, so that the command can report which member is missing. */
export const COMMAND_MS = 4 * WAIT_TIMEOUT_MS;

/** Beside other tests, a cluster can need more than the minute that the manual waits for it. */
export const withLongerWait = (code: string): string => code.replace(/(?<=endpoint health .*--wait )1m\b/g, `${3 * WAIT_TIMEOUT_MS}ms`);

/** The shell blocks under a second-level heading. */
function blocksUnder(path: string, heading: string): Block[] {
  const sections = PAGES.find((page) => page.path === path)?.text.split(/^## /m);
  const section = sections?.find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${path} has no section "${heading}"`);
  return blocksOf(section);
}

/** Starts the three members that the runbooks and the recovery drill use. */
export const PRACTICE_CLUSTER: readonly Block[] = blocksUnder("docs/operations/cluster.md", "Start a practice cluster");

/** Played by test/backup/drill.test.ts, which checks more than the page shows. */
export const RECOVERY_DRILL: readonly Block[] = blocksUnder("docs/operations/backup-and-restore.md", "Practice a recovery");

/** The blocks that sessions.test.ts plays for a page. */
export function sessionOf(path: string, blocks: readonly Block[]): readonly Block[] {
  if (path === "docs/operations/troubleshooting.md") return [...PRACTICE_CLUSTER, ...blocks];
  if (path === "docs/operations/backup-and-restore.md")
    return blocks.filter(({ code }) => !RECOVERY_DRILL.some((block) => block.code === code));
  return blocks;
}

/** The sections of the manual that tests play apart from their page. */
import { type Block, blocksOf } from "../../docs/examples/session.ts";
import { WAIT_TIMEOUT_MS } from "../helpers/wait-timeout.ts";
import { PAGES, type Page } from "./pages.ts";

/** Timeout of a command in a session. It exceeds the wait for a cluster, so that the command can report which member is missing. */
export const COMMAND_MS = 4 * WAIT_TIMEOUT_MS;

/** Beside other tests, a cluster can need more than the minute that the manual waits for it. */
export const withLongerWait = (code: string): string => code.replace(/(?<=endpoint health .*--wait )1m\b/g, `${3 * WAIT_TIMEOUT_MS}ms`);

/** The shell blocks under a second-level heading. */
function blocksUnder(pages: readonly Page[], path: string, heading: string): Block[] {
  const sections = pages.find((page) => page.path === path)?.text.split(/^## /m);
  const section = sections?.find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${path} has no section "${heading}"`);
  return blocksOf(section);
}

const practiceClusterIn = (pages: readonly Page[]): Block[] => blocksUnder(pages, "docs/operations/cluster.md", "Start a practice cluster");
const drillIn = (pages: readonly Page[]): Block[] => blocksUnder(pages, "docs/operations/backup-and-restore.md", "Practice a recovery");

/** Starts the three members that the runbooks and the recovery drill use. */
export const PRACTICE_CLUSTER: readonly Block[] = practiceClusterIn(PAGES);

/** Played by test/backup/drill.test.ts, which checks more than the page shows. */
export const RECOVERY_DRILL: readonly Block[] = drillIn(PAGES);

/** The blocks to play for one page of a manual. */
export function sessionOf({ path, text }: Page, manual: readonly Page[]): readonly Block[] {
  const blocks = blocksOf(text);
  if (path === "docs/operations/troubleshooting.md") return [...practiceClusterIn(manual), ...blocks];
  if (path === "docs/operations/backup-and-restore.md")
    return blocks.filter(({ code }) => !drillIn(manual).some((block) => block.code === code));
  return blocks;
}

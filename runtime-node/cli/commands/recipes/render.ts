/** `quorate render`: writes files from templates, and runs a command when they have changed. */
import { readFileSync, statSync } from "node:fs";
import type { Command } from "commander";
import { createTwoFilesPatch } from "diff";
import { KIND_NAMES, insertFor } from "../../render/file-kinds.ts";
import { replaceFile } from "../../render/replace-file.ts";
import { type Data, followSources, readSources } from "../../render/sources.ts";
import { NotRendered, Template } from "../../render/template.ts";
import { printError } from "../../../visible-text.ts";
import { durationOf, newCommand, onCluster } from "../../client-command.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { shutdownSignal } from "./hold-command.ts";
import { inBackground } from "./job.ts";
import { splitArguments } from "../../separator.ts";

interface RenderFlags {
  readonly as?: string;
  readonly once?: boolean;
  readonly dryRun?: boolean;
  readonly quiet: string;
  readonly timeout?: string;
}

interface Page {
  readonly template: Template;
  readonly file: string;
}

interface Change {
  readonly file: string;
  readonly before: string | undefined;
  readonly content: string;
}

const NOTES = `
The command runs after all files have been written, if the content of any of them has changed. If it fails, this is reported, and it runs again
after the next change. With --once, its exit code is returned. While it runs, changes wait.

Nothing is written while a value is missing in one of the templates, or cannot be written safely in a file of its kind.`;

export function command(): Command {
  const syntax = newCommand("render", "write files from services, configuration and keys, and keep them up to date", [
    "render web.liquid /etc/nginx/conf.d/web.conf -- nginx -s reload",
    "render web.liquid web.json app.liquid app.env -- ./reload.sh     # several files, one command",
    "render --dry-run web.liquid /etc/nginx/conf.d/web.conf           # show what would change",
  ]);
  syntax
    .argument("<template>", "Liquid template")
    .argument("<file>", "file to write")
    .argument("[more...]", "further templates and files; after --: program to run when a file has changed");
  syntax.option("--once", "write once, instead of following changes");
  syntax.option("--dry-run", "print what would change, and write nothing");
  syntax.option("--as <KIND>", `how to escape values: ${KIND_NAMES.join(", ")} (default: inferred from the file names)`);
  syntax.option("--quiet <DURATION>", "write when nothing has changed for this long, or after ten times as long", "200ms");
  syntax.option("--timeout <DURATION>", "time after which the command is ended (default: no limit)");
  syntax.withNotes(NOTES);
  const parted = () => splitArguments(process.argv, syntax.args);
  return onCluster<RenderFlags>(
    syntax,
    async ({ cluster, print }, _, { as, once = false, dryRun = false, quiet, timeout }) => {
      const { before: paths, behind: program = [] } = parted();
      const pages = pagesOf(paths, as);
      const sources = distinct(pages.flatMap(({ template }) => template.sources));
      const quietMs = durationOf(quiet, "--quiet");
      const timeoutMs = (timeout !== undefined && durationOf(timeout, "--timeout")) || Infinity;
      const write = async (data: Data, signal: AbortSignal): Promise<number> => {
        const changes = changesOf(pages, data);
        for (const { file, content } of changes) {
          await replaceFile(file, content);
          print.write(Buffer.from(`${file} written\n`).toString("latin1"));
        }
        return changes.length === 0 || program.length === 0 ? 0 : run(program, signal, timeoutMs);
      };
      const shutdown = shutdownSignal();
      if (once || dryRun) {
        const { data } = await readSources(cluster.client(), sources, { signal: shutdown });
        try {
          if (dryRun) print.write(Buffer.from(changesOf(pages, data).map(differenceIn).join("")).toString("latin1"));
          else process.exitCode = await write(data, shutdown);
        } catch (error) {
          throw error instanceof NotRendered ? new CommandError(error.message) : error;
        }
        return;
      }
      let problem = "";
      for await (const { data } of followSources(cluster.client(), sources, { quietMs, signal: shutdown })) {
        try {
          const code = await write(data, shutdown);
          if (code !== 0 && !shutdown.aborted) printError(`${program[0]} failed with exit code ${code}`);
          problem = "";
        } catch (error) {
          if (!(error instanceof NotRendered)) throw error;
          if (error.message !== problem) printError(`nothing is written: ${error.message}`);
          problem = error.message;
        }
      }
    },
    () => parted().behind !== undefined,
  );
}

/** @throws CommandError */
function pagesOf(paths: readonly string[], as: string | undefined): readonly Page[] {
  if (paths.length === 0 || paths.length % 2 !== 0)
    throw new CommandError("each template needs a file: quorate render TEMPLATE FILE [TEMPLATE FILE …] -- COMMAND", EXIT.usage);
  return paths.flatMap((file, at) => (at % 2 === 0 ? [] : [{ file, template: new Template(paths[at - 1]!, insertFor(file, as)) }]));
}

function distinct<T extends object>(all: readonly T[]): readonly T[] {
  return [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
}

/** Renders all files before the first is written. @throws NotRendered */
function changesOf(pages: readonly Page[], data: Data): readonly Change[] {
  const all = pages.map(({ template, file }) => ({ file, before: contentOf(file), content: template.render(data) }));
  return all.filter(({ before, content }) => before !== content);
}

/** @returns undefined also for a device or a pipe, where reading could wait for ever */
function contentOf(file: string): string | undefined {
  try {
    const kind = statSync(file);
    return kind.isFIFO() || kind.isCharacterDevice() ? undefined : readFileSync(file, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Diff timeout. Two texts with thousands of different lines would take minutes. */
const COMPARE_MS = 10_000;

const differenceIn = ({ file, before, content }: Change): string =>
  createTwoFilesPatch(before === undefined ? "/dev/null" : file, file, before ?? "", content, undefined, undefined, {
    context: 3,
    timeout: COMPARE_MS,
  }) ?? `${file}: too many lines differ to show them\n`;

/** A command that runs this long gets a warning, because it blocks file updates. */
const LONG_MS = 30_000;
/** A timer for a longer time would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;

/** Runs a program until it exits or times out, or this process shuts down. @returns its exit code */
async function run(program: readonly string[], signal: AbortSignal, timeoutMs: number): Promise<number> {
  const job = inBackground(program, process.env);
  const end = (): void => job.send("SIGTERM");
  const timers: NodeJS.Timeout[] = [];
  const after = (ms: number, action: () => void): void => void (ms <= TIMER_MS_MAX && timers.push(setTimeout(action, ms)));
  after(timeoutMs, () => {
    printError(`${program[0]} takes longer than --timeout and is ended`);
    end();
    after(GRACE_MS, () => job.send("SIGKILL"));
  });
  after(LONG_MS, () =>
    printError(`${program[0]} still runs after ${LONG_MS / 1_000} s: changes are written when it has ended (see --timeout)`),
  );
  signal.addEventListener("abort", end);
  try {
    return await job.ended;
  } finally {
    for (const timer of timers) clearTimeout(timer);
    signal.removeEventListener("abort", end);
  }
}

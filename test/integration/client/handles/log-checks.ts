/** Checks what the processes have logged. Each function returns the violations. */
import type { Program } from "./program.ts";
import type { Situation } from "./situations.ts";
import type { LogLine, World } from "./world.ts";

const NAMED_WITHIN_MS = 10_000;
/** What a sequence and a reader log about their lost state. The tests of their pages, and lost-data.test.ts, check that. */
const ABOUT_RESTORE = /restored from a backup|a restore or a deletion|may have lost its data/;

/** A consumer logs each message that it has processed in vain. consumer-failures.test.ts checks that. */
const ABOUT_MESSAGE = /could not be acknowledged/;

const isCheckedElsewhere = (text: string): boolean => ABOUT_RESTORE.test(text) || ABOUT_MESSAGE.test(text);

interface Period {
  readonly beganMs: number;
  readonly endedMs: number;
}

const levelsOf = (lines: readonly LogLine[]): string => lines.map(({ level }) => level).join();

/** Each process logs one line with the address and the cause when an outage begins, and one when it ends. */
export function checkOutageLines(world: World, programs: readonly Program[], { outage }: Situation, period: Period): string[] {
  const causes = { down: world.topology.cause, silent: /not (answered|respond)/, broken: /reset/, brief: /./ };
  const check = (lines: readonly LogLine[]): string | undefined => {
    if (outage === undefined) return lines[0] && `logs without an outage: ${lines[0].text}`;
    if (outage === "brief" && lines.length === 0) return undefined;
    if (levelsOf(lines) !== "warn,info") return `logs [${levelsOf(lines)}] for one outage: ${lines.map(({ text }) => text).join(" / ")}`;
    const [first, last] = lines as [LogLine, LogLine];
    const delayMs = first.atMs - period.beganMs;
    if (delayMs < 0 || delayMs > NAMED_WITHIN_MS) return `names the outage after ${Math.ceil(delayMs / 1_000)} s`;
    if (!causes[outage].test(first.text)) return `names no cause: ${first.text}`;
    return last.atMs < period.endedMs ? "logs the end of the outage too early" : undefined;
  };
  return [...new Set(programs.map(({ process }) => process.domain))].flatMap((domain) => {
    const problem = check(world.lines.filter(({ text }) => text.includes(domain) && !isCheckedElsewhere(text)));
    return problem === undefined ? [] : `${domain}: ${problem}`;
  });
}

/** Work that nobody awaits logs a refusal once, and its recovery once. It adds no line to those of an outage. */
export function checkBackgroundLines(world: World, programs: readonly Program[], { outage, background }: Situation): string[] {
  const expected = outage ? [] : background;
  if (expected === undefined) return [];
  return programs.flatMap(({ title, handle, context, process }) => {
    const own = world.lines.filter(({ text }) => text.includes(context.name) && !text.includes(process.domain));
    const lines = own.filter(({ text }) => !isCheckedElsewhere(text));
    // A member of a group has two kinds of work: its registration and its watch.
    const isRepeated = new Set(lines.map(({ text }) => text)).size < lines.length;
    const levels = [...new Set(lines.map(({ level }) => level))].join();
    const isRight = !isRepeated && levels === (handle.isBackground ? expected.join() : "");
    return isRight ? [] : `${title}: logs [${lines.map(({ text }) => text).join("; ")}]`;
  });
}

/** Keeps files up to date: after a change in the store, after SIGHUP, and some time after a failed check or command. */
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { printError } from "../../visible-text.ts";
import { CheckFailed, FileUpdater, type UpdateOptions } from "./file-updater.ts";
import { LatestPages } from "./latest-pages.ts";
import { type Page, type Rendered, renderPages } from "./pages.ts";
import { after } from "./run-command.ts";
import { NotRendered } from "./template.ts";
import { isEmpty } from "./sources.ts";

export interface KeepRenderedOptions extends UpdateOptions {
  /** Reads the templates. @throws if one is unreadable or invalid */
  readonly load: () => readonly Page[];
  /** Debounce time. */
  readonly quietMs: number;
  /** Time until a failed check or command runs again. Infinity: not before the next change. */
  readonly retryMs: number;
  /** Called when no source of the templates has a value. */
  readonly onEmpty?: () => void;
}

const notReloaded = (error: unknown): void => printError(`the templates are not reloaded: ${(error as Error).message}`);

/** Returns when the signal aborts. @throws if the first templates are invalid, the store refuses, or a file cannot be written */
export async function keepRendered(context: RecipeContext, options: KeepRenderedOptions): Promise<void> {
  const { load, quietMs, retryMs, signal } = options;
  let render: (() => readonly Rendered[]) | undefined;
  let failure: Error | undefined;
  let isDue = false;
  let wake = (): void => {};
  const setDue = (): void => {
    isDue = true;
    wake();
  };
  const end = new AbortController();
  const latest = new LatestPages(context, {
    quietMs,
    signal: end.signal,
    changed: (pages, data) => {
      if (isEmpty(data)) options.onEmpty?.();
      render = () => renderPages(pages, data);
      setDue();
    },
    failed: (error) => {
      failure = error;
      setDue();
    },
    refused: notReloaded,
  });
  const reload = (): void => {
    try {
      latest.use(load());
    } catch (error) {
      notReloaded(error);
    }
  };
  const update = reportingUpdate(options);
  let retry: NodeJS.Timeout | undefined;
  process.on("SIGHUP", reload);
  signal.addEventListener("abort", setDue);
  try {
    latest.use(load());
    while (!signal.aborted) {
      if (!isDue) await new Promise<void>((resolve) => (wake = resolve));
      isDue = false;
      clearTimeout(retry);
      if (signal.aborted) break;
      if (failure !== undefined) throw failure;
      if (await update(render!)) retry = after(retryMs, setDue);
    }
  } catch (error) {
    if (error !== signal.reason) throw error;
  } finally {
    clearTimeout(retry);
    end.abort();
    process.off("SIGHUP", reload);
  }
}

/** @returns a function that updates the files, reports failures, and resolves to whether another attempt with the same data may succeed */
function reportingUpdate(options: UpdateOptions): (render: () => readonly Rendered[]) => Promise<boolean> {
  const updater = new FileUpdater(options);
  let problem = "";
  return async (render) => {
    try {
      const code = await updater.update(render());
      if (code !== 0 && !options.signal.aborted) printError(`${options.command[0]} failed with exit code ${code}`);
      problem = "";
      return code !== 0;
    } catch (error) {
      if (!(error instanceof NotRendered)) throw error;
      // A check prints its own messages each time, and they need their conclusion.
      if (error.message !== problem || error instanceof CheckFailed) printError(`nothing is written: ${error.message}`);
      problem = error.message;
      return error instanceof CheckFailed;
    }
  };
}

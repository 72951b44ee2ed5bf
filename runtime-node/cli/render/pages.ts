/** Templates with the files that they are rendered to. */
import { readFileSync } from "node:fs";
import { isStream } from "./side-files.ts";
import type { Data, Source } from "./sources.ts";
import type { Template } from "./template.ts";

export interface Page {
  readonly template: Template;
  readonly file: string;
}

export interface Rendered {
  readonly file: string;
  /** Undefined if the file does not exist, or is a device or a pipe. */
  readonly before: Buffer | undefined;
  readonly content: string;
}

/** The data that the templates need, each source once. */
export function sourcesOf(pages: readonly Page[]): readonly Source[] {
  const all = pages.flatMap(({ template }) => template.sources);
  return [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
}

/** Renders all files, and writes none. @throws NotRendered */
export const renderPages = (pages: readonly Page[], data: Data): readonly Rendered[] =>
  pages.map(({ template, file }) => ({ file, before: contentOf(file), content: template.render(data) }));

/** Whether the file needs to be written. */
export const isChanged = ({ before, content }: Rendered): boolean => before?.equals(Buffer.from(content)) !== true;

function contentOf(file: string): Buffer | undefined {
  try {
    return isStream(file) ? undefined : readFileSync(file); // reading a pipe could wait for ever
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

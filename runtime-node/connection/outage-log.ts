/** Decides whether the client's lines about an outage are printed. A command that an outage ends reports it in its own error. */
import { setLogger } from "../../client/log.ts";
import { printError } from "../visible-text.ts";

/** The lines of client/transport/store-status.ts. */
const OUTAGE_LINE = /^quorate: the store at (\S+) is (?:un)?available/;

/** Prints outages from now on, and all other messages of the client. @param isWanted is asked when an outage begins */
export function printOutages(isWanted: () => boolean = () => true): void {
  const reportedUrls = new Set<string>();
  setLogger({
    warn: (line) => {
      const url = OUTAGE_LINE.exec(line)?.[1];
      if (url !== undefined && !isWanted()) return;
      if (url !== undefined) reportedUrls.add(url);
      printError(line);
    },
    info: (line) => {
      const url = OUTAGE_LINE.exec(line)?.[1];
      if (url === undefined || reportedUrls.delete(url)) printError(line);
    },
  });
}

/** Prints only the other messages of the client. */
export const hideOutages = (): void => printOutages(() => false);

/** The console's files as a module. `npm run build` fills it in for the package: see scripts/pack-worker.ts. */
import type { ConsoleFiles } from "../core/api/app/console.ts";

/** Undefined in a Worker that is bundled from the sources. */
export const BUNDLED_CONSOLE: ConsoleFiles | undefined = undefined;

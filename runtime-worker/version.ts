/** The version from package.json, inserted when the Worker is bundled. */
import packageJson from "../package.json" with { type: "json" };

export const VERSION: string = packageJson.version;
/** The commit that the package was built from. The build inserts it, if it is known. */
export const COMMIT: string | undefined = undefined;

/** The problem of a job or a schedule, in its row. */
import { Command, addressed } from "../commands.tsx";
import { Excerpt } from "../excerpt.tsx";

/** As in core/leader/restore-keys.ts. */
const RESUME_COMMAND = "quorate jobs resume";

/** Whether a problem is only that all jobs of the store are paused. */
export const isStorePause = (problem: string | null): boolean => problem?.endsWith(RESUME_COMMAND) === true;

export function Problem({ text }: { readonly text: string | null }) {
  if (text === null) return null;
  return (
    <small>
      {isStorePause(text) ? (
        <>
          All jobs of this store are paused, by a command or because it is a copy. To resume them:{" "}
          <Command text={addressed(RESUME_COMMAND)} />
        </>
      ) : (
        <Excerpt text={text} />
      )}
    </small>
  );
}

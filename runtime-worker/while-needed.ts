/** Runs a job only while the store has something that it looks after. */
import type { LeaderJob } from "../core/api/v1/jobs/leader-job.ts";

/** Wraps a job so that `runDue` does not begin, or begins no more work, once `hasAny` is false. */
export function whileNeeded(job: LeaderJob): Omit<LeaderJob, "tick"> {
  let run: AbortController | undefined;
  return {
    get hasAny() {
      return job.hasAny;
    },
    isConcernedBy: (record) => {
      const isConcerned = job.isConcernedBy(record);
      if (isConcerned && run !== undefined && !job.hasAny) run.abort();
      return isConcerned;
    },
    runDue: async () => {
      if (!job.hasAny) {
        job.stop();
        return null;
      }
      run = new AbortController();
      return job.runDue(run.signal).finally(() => (run = undefined));
    },
    stop: () => {
      run?.abort();
      job.stop();
    },
  };
}

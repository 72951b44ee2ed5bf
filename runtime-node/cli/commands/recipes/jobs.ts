/** `quorate jobs`: pauses and resumes all background work of a store, for example to move it. */
import type { Command } from "commander";
import { SCHEDULES } from "../../../../core/access/schedule-author.ts";
import { PAUSED_KEY, RESUME_COMMAND } from "../../../../core/leader/restore-keys.ts";
import { SUBSCRIPTIONS } from "../../../../core/recipes/push/subscription.ts";
import { SECRETS } from "../../../../core/recipes/push/target-keys.ts";
import { oneKey } from "../../../../core/recipes/requests.ts";
import type { KeyRange } from "../../../../core/store/command.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../../connection/cluster.ts";

const REPEATABLE = { repeatable: true };
const key = btoa(PAUSED_KEY);

/** Builds the command with its subcommands. */
export function command(): Command {
  const group = newCommand("jobs", "pause and resume all jobs of a store", [
    "jobs pause --endpoints https://shop.example/store --token ADMIN_TOKEN",
    "jobs resume --endpoints http://127.0.0.1:2379/ns/shop --user root",
  ]);
  group.withNotes(`
The pause covers the push targets, schedules, subscriptions and health checks of the one store that --endpoints selects, including those
that are declared later. Messages stay in their queues. The pause is part of a snapshot, so a copy is paused too until you resume it.`);
  group.addCommand(
    onCluster(newCommand("pause", "start no more jobs until they are resumed"), async ({ cluster, print }) => {
      const hasJobs = (await Promise.all([SECRETS, SCHEDULES, SUBSCRIPTIONS].map((range) => hasKeys(cluster, range)))).includes(true);
      await cluster.call("kv/put", { key }, REPEATABLE);
      print.show({ simple: () => "Jobs paused\n", json: () => ({ paused: true }) });
      if (!hasJobs) printError("Warning: this store has no jobs yet. For an app or another namespace, add /ns/NAME to --endpoints.");
      printError(`Service instances that only a health check renews will expire. To resume, run at this endpoint: ${RESUME_COMMAND}`);
    }),
  );
  group.addCommand(
    onCluster(newCommand("resume", "run the jobs again, after a pause or in a restored copy"), async ({ cluster, print }) => {
      // The endpoint may select another store than the one that is paused, and a write would create a mistyped namespace.
      const isPaused = await hasKeys(cluster, oneKey(PAUSED_KEY));
      if (isPaused) await cluster.call("kv/deleterange", { key }, REPEATABLE);
      const line = isPaused ? "Jobs resumed\n" : "The jobs of this store are not paused\n";
      print.show({ simple: () => line, json: () => ({ paused: false }) });
    }),
  );
  return group;
}

async function hasKeys(cluster: Cluster, range: KeyRange): Promise<boolean> {
  const request = { key: btoa(range.key), range_end: btoa(range.end), count_only: true };
  const { count = 0 } = await cluster.call<{ readonly count?: string }>("kv/range", request, REPEATABLE);
  return Number(count) > 0;
}

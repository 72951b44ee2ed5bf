/** `quorate jobs`: pauses and resumes all background work of a store, for example to move it. */
import type { Command } from "commander";
import { PAUSED_KEY, RESUME_COMMAND } from "../../../../core/api/v1/jobs/restore-keys.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { printError } from "../../../visible-text.ts";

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
      await cluster.call("kv/put", { key }, REPEATABLE);
      print.show({ simple: () => "Jobs paused\n", json: () => ({ paused: true }) });
      printError(`Service instances that only a health check renews will expire. To resume, run at this endpoint: ${RESUME_COMMAND}`);
    }),
  );
  group.addCommand(
    onCluster(newCommand("resume", "run the jobs again, after a pause or in a restored copy"), async ({ cluster, print }) => {
      const { deleted = 0 } = await cluster.call<{ readonly deleted?: string }>("kv/deleterange", { key }, REPEATABLE);
      // The endpoint may select another store than the one that is paused.
      const line = Number(deleted) === 0 ? "The jobs of this store are not paused\n" : "Jobs resumed\n";
      print.show({ simple: () => line, json: () => ({ paused: false }) });
    }),
  );
  return group;
}

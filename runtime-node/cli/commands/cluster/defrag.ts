/** `quorate defrag`: frees the disk space of compacted history. */
import type { Command } from "commander";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { CLUSTER, callEach, endpointsOf } from "../../../connection/each-endpoint.ts";

export function command(): Command {
  const command = newCommand("defrag", "free the disk space of compacted history", ["defrag --cluster"]);
  command.option("--cluster", CLUSTER);
  return onCluster<{ cluster?: boolean }>(command, async ({ cluster, print }, _, flags) => {
    // One member at a time, since defragmenting can slow it down.
    for (const endpoint of await endpointsOf(cluster, flags.cluster === true)) {
      const [result] = await callEach(cluster, [endpoint], "maintenance/defragment", {});
      if (result !== undefined && "error" in result) {
        printError(`Failed to defragment etcd member[${endpoint}] (${result.error})`);
        process.exitCode = 1;
      } else print.write(`Finished defragmenting etcd member[${endpoint}]\n`);
    }
  });
}

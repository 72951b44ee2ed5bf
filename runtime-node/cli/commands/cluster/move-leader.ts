/** `quorate move-leader`: transfers leadership to another member. */
import type { Command } from "commander";
import { hexOf, newCommand, onCluster } from "../../client-command.ts";
import { callEach } from "../../../connection/each-endpoint.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { memberId } from "./member.ts";
import type { StatusReply } from "../../../connection/cluster.ts";

export function command(): Command {
  const command = newCommand("move-leader", "transfer leadership to another member", [
    "move-leader node-2 --endpoints a:2379,b:2379,c:2379",
  ]);
  command.argument("<id>", "hexadecimal ID or name of the new leader; --endpoints must include the current leader");
  return onCluster(command, async ({ cluster, print }, [id]) => {
    const targetID = await memberId(cluster, id!, "member ID");
    // Only the leader can transfer leadership.
    const results = await callEach<StatusReply>(cluster, cluster.settings.endpoints, "maintenance/status", {});
    const leader = results.flatMap((one) => ("reply" in one && one.reply.leader === one.reply.header?.member_id ? [one] : []))[0];
    if (leader === undefined) throw new CommandError(`no leader endpoint given at [${cluster.settings.endpoints.join(" ")}]`, EXIT.usage);
    await cluster.callAt(leader.endpoint, "maintenance/transfer-leadership", { targetID });
    print.write(`Leadership transferred from ${hexOf(leader.reply.leader)} to ${hexOf(targetID)}\n`);
  });
}

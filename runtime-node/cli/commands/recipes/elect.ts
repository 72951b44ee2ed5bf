/** `quorate elect`: campaigns for leadership and holds it, or prints each leader of an election. */
import type { Command } from "commander";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { campaign, campaignUnder, observeElection, observeUnder } from "../../../../core/recipes/locks/election.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { runWhileHeld, shutdownSignal, acquireWithRetry, whileHeld } from "./hold-command.ts";
import { holdSeconds } from "./hold-flags.ts";
import { splitArguments } from "../../separator.ts";
import { valueArgument } from "../../value-argument.ts";

interface ElectFlags {
  readonly listen?: boolean;
  readonly ttl: string;
  readonly etcd?: boolean;
}

const NOTES = `
The command gets a fencing token in QUORATE_FENCE: a number that increases with every leader. It is ended when leadership is lost. Signals
and exit codes are those of quorate lock.`;

export function command(): Command {
  const command = newCommand("elect", "hold leadership while a command runs, or observe the leaders", [
    "elect scheduler 10.0.0.1:8080           # lead until ctrl-C",
    "elect scheduler worker-1 -- ./scheduler # run the command while leading",
    "elect -l scheduler                      # print each leader",
    "elect --etcd scheduler worker-1         # same election as `etcdctl elect scheduler`",
  ]);
  command.argument("<name>", "name of the election").argument("[value]", "value to publish as the leader, such as its address");
  command.argument("[command...]", "after --: program to run while leading");
  command.option("-l, --listen", "print each leader, without campaigning");
  command.option("--ttl <SECONDS>", "seconds after which another candidate can lead if this process dies", "60");
  command.option("--etcd", "use the election of etcdctl and Go's clients");
  command.withNotes(NOTES);
  const runsProgram = ([, , ...words]: readonly string[]): boolean => words.length > 0;
  const action: Parameters<typeof onCluster<ElectFlags>>[1] = async ({ cluster, print }, [name, value, ...words], flags) => {
    const { listen = false, ttl, etcd = false } = flags;
    const shutdown = shutdownSignal();
    const show = (key: string, proposal: Bytes): void => print.write(`${print.bytes(btoa(key))}\n${print.bytes(btoa(proposal))}\n`);
    const prefix = utf8Encode(`${name}/`);
    if (listen) {
      if (value !== undefined) throw new CommandError("proposal given but -l is set", EXIT.usage);
      printOutages();
      const seen = etcd ? observeUnder(cluster.etcdClient(), prefix, shutdown) : observeElection(cluster.client(), name!, shutdown);
      for await (const { leader } of seen) if (leader !== null) show(leader.key, leader.value);
      return;
    }
    const { before, behind } = splitArguments(process.argv, command.args);
    // Otherwise the first word of the command would be taken for the value.
    if (behind !== undefined && before.length < 2)
      throw new CommandError("missing value of the leader: quorate elect NAME VALUE -- COMMAND", EXIT.usage);
    if (value === undefined) throw new CommandError("no proposal argument but -l not set", EXIT.usage);
    const options = { ttl: holdSeconds(ttl), signal: shutdown };
    const proposal = utf8Encode(valueArgument(value, "convert it"));
    const hold = await acquireWithRetry(cluster, { wait: undefined, signal: shutdown }, () =>
      etcd ? campaignUnder(cluster.etcdClient(), prefix, proposal, options, name!) : campaign(cluster.client(), name!, proposal, options),
    );
    try {
      shutdown.throwIfAborted(); // the signal came together with the leadership
      if (words.length > 0) process.exitCode = await runWhileHeld(hold, words, { QUORATE_FENCE: hold.fence.toString() });
      else {
        show(hold.key, proposal);
        await whileHeld(hold, shutdown);
      }
    } finally {
      await hold.resign();
    }
  };
  return onCluster(command, action, runsProgram);
}

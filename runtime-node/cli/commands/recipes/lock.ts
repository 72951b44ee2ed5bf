/** `quorate lock`: holds a lock while a command runs, or until the process is ended. */
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { acquireLock, acquireLockUnder, lockState } from "../../../../core/recipes/locks/lock.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import { printError } from "../../../visible-text.ts";
import { hexOf, newCommand, onCluster } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { runWhileHeld, shutdownSignal, acquireWithRetry, whileHeld } from "./hold-command.ts";
import { holdSeconds, waitDuration } from "./hold-flags.ts";
import { splitArguments } from "../../separator.ts";

interface LockFlags {
  readonly ttl: string;
  readonly wait?: string;
  readonly owner?: string;
  readonly etcd?: boolean;
}

/** Short waits are not reported. */
const REPORT_AFTER_MS = 500;

const NOTES = `
Without a command, the key of the lock is printed, and the lock is held until SIGINT or SIGTERM.

The command gets the key of the lock in ETCD_LOCK_KEY, and a fencing token in QUORATE_FENCE and ETCD_LOCK_REV: a number that increases with
every holder. The exit code is that of the command, or 128 plus the signal number if a signal ended it. If Quorate itself fails, it is 123 to
128: 123 if the lock was lost while the command was running, 124 if it was not free within --wait, 125 for other failures, 126 and 127 if the
command cannot be started, and 128 for a wrong command line.

If the store is unreachable for longer than --ttl, a waiting client rejoins at the end of the wait queue afterwards.

Signals are passed on to the command. If one stops it, the lock is held until all processes that it started have ended. Those that outlast
the command by 10 s are killed. Processes that it leaves in the background at a normal exit are not stopped, and run without the lock.

If the lock is lost or taken away, the command and all processes that it started get SIGTERM, and SIGKILL 0.4 s later. The same happens if
this process is killed.

A command that ctrl-Z has stopped keeps the lock for --ttl; it continues only if nobody else has held the lock in the meantime. If this
process itself is suspended in another way (SIGSTOP), it cannot end the command before it continues. To be safe, let the systems that the
command writes to reject any QUORATE_FENCE lower than the last one they have seen.

On Windows, the processes are terminated at once instead of getting signals. One whose parent has already exited is not found.`;

export function command(): Command {
  const command = newCommand("lock", "hold a lock while a command runs", [
    "lock deploy -- ./deploy.sh",
    "lock nightly --wait 0s -- ./job.sh      # fail at once if the lock is held",
    "lock deploy                             # hold it until ctrl-C",
    "lock --etcd deploy -- ./deploy.sh       # same lock as `etcdctl lock deploy`",
  ]);
  command.argument("<name>", "name of the lock").argument("[command...]", "program and arguments to run while the lock is held");
  command.option("--ttl <SECONDS>", "seconds after which the lock is free if this process dies", "60");
  command.option("--wait <DURATION>", "longest time to wait (default: no limit)");
  command.option("--owner <TEXT>", "name to show as the holder (default: HOST:PID of this process)");
  command.option("--etcd", "use the lock of etcdctl and Go's clients");
  command.withNotes(NOTES);
  return onCluster<LockFlags>(
    command,
    async ({ cluster, print }, [name, ...words], { ttl, wait, owner = `${hostname()}:${process.pid}`, etcd }) => {
      // Otherwise the first word of the command would be taken for the name.
      if (splitArguments(process.argv, command.args).before.length === 0)
        throw new CommandError("missing name of the lock: quorate lock NAME -- COMMAND", EXIT.usage);
      const shutdown = shutdownSignal();
      const options = { ttl: holdSeconds(ttl), owner, signal: shutdown };
      const hold = await acquireWithRetry(cluster, { wait: waitDuration(wait), signal: shutdown }, (left) =>
        etcd === true
          ? acquireLockUnder(cluster.etcdClient(), utf8Encode(`${name}/`), { ...options, wait: left }, name!)
          : reportHolder(cluster.client(), name!, acquireLock(cluster.client(), name!, { ...options, wait: left })),
      );
      try {
        shutdown.throwIfAborted(); // the signal came together with the lock
        const fence = hold.fence.toString();
        const env = { ETCD_LOCK_KEY: Buffer.from(hold.key, "latin1").toString(), ETCD_LOCK_REV: fence, QUORATE_FENCE: fence };
        if (words.length > 0) process.exitCode = await runWhileHeld(hold, words, env);
        else {
          print.write(`${hold.key}\n\n` as Bytes);
          await whileHeld(hold, shutdown);
        }
      } finally {
        await hold.release();
      }
    },
    ([, ...words]) => words.length > 0,
  );
}

/** On a terminal, prints who holds the lock while this process waits for it. */
async function reportHolder<T>(context: RecipeContext, name: string, acquired: Promise<T>): Promise<T> {
  if (!process.stderr.isTTY) return acquired;
  const hasIt = await Promise.race([acquired.then(() => true), sleep(REPORT_AFTER_MS, false)]);
  if (!hasIt) {
    // If this request fails, the acquisition reports the problem itself.
    const holder = await lockState(context, name).then(
      (state) => state.holder,
      () => null,
    );
    if (holder !== null) printError(`waiting for lock ${name}, held by ${holder.owner ?? `lease ${hexOf(holder.lease)}`}`);
  }
  return acquired;
}

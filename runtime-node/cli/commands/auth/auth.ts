/** `quorate auth`: turns authentication on and off. */
import type { Command } from "commander";
import { listSubscriptions } from "../../../../client/push/subscription.ts";
import { listTargets } from "../../../../client/push/target.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../../connection/cluster.ts";

/** The error of `auth/enable` if the user root does not have the role root. */
const NO_ROOT = "etcdserver: root user does not have root role";
const ROLE_EXISTS = "etcdserver: role name already exists";
const STOPPED = 'these have no author, so they are stopped until you declare them again, for example with "quorate app sync"';

export function command(): Command {
  const group = newCommand("auth", "turn authentication on and off", [
    "user add root:secret",
    "auth enable",
    "auth disable --user root:secret",
  ]);
  group.addCommand(
    onCluster(newCommand("enable", "require authentication from all clients; the user root must exist"), async ({ cluster, print }) => {
      const stopping = await jobsWithoutAuthor(cluster);
      await enable(cluster);
      print.write("Authentication Enabled\n");
      if (stopping.length > 0) printError(`Warning: ${STOPPED}: ${stopping.join(", ")}`);
    }),
  );
  group.addCommand(
    onCluster(newCommand("disable", "allow all requests without authentication"), async ({ cluster, print }) => {
      await cluster.call("auth/disable", {});
      print.write("Authentication Disabled\n");
    }),
  );
  return group;
}

/** Names what authentication will stop. Call it first, because the caller may have no access afterwards. */
async function jobsWithoutAuthor(cluster: Cluster): Promise<string[]> {
  try {
    const client = cluster.client();
    const [targets, subscriptions] = await Promise.all([listTargets(client), listSubscriptions(client)]);
    return [
      ...targets.filter(({ by }) => by === undefined).map(({ queue }) => `the target of ${queue}`),
      ...subscriptions.filter(({ by }) => by === undefined).map(({ name }) => `the subscription ${name}`),
    ];
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return []; // etcd has no jobs, and the next request reports any other cause
  }
}

/** Like etcdctl, it first grants the role root to the user root if necessary. */
async function enable(cluster: Cluster): Promise<void> {
  try {
    await cluster.call("auth/enable", {});
  } catch (error) {
    if (!isQuorateError(error) || error.message !== NO_ROOT) throw error;
    await cluster.call("auth/role/add", { name: "root" }).catch((why: unknown) => {
      if (!isQuorateError(why) || why.message !== ROLE_EXISTS) throw why;
    });
    await cluster.call("auth/user/grant", { user: "root", role: "root" });
    await cluster.call("auth/enable", {});
  }
}

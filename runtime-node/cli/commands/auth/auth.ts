/** `quorate auth`: turns authentication on and off. */
import type { Command } from "commander";
import { isQuorateError } from "../../../../core/errors.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../connection/cluster.ts";

/** The error of `auth/enable` if the user root does not have the role root. */
const NO_ROOT = "etcdserver: root user does not have root role";
const ROLE_EXISTS = "etcdserver: role name already exists";

export function command(): Command {
  const group = newCommand("auth", "turn authentication on and off", [
    "user add root:secret",
    "auth enable",
    "auth disable --user root:secret",
  ]);
  group.addCommand(
    onCluster(newCommand("enable", "require authentication from all clients; the user root must exist"), async ({ cluster, print }) => {
      await enable(cluster);
      print.write("Authentication Enabled\n");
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

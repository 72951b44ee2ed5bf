/** All commands with their summaries. The module of a command is loaded only when it is called, so that help is fast. */
import type { Command } from "commander";

export interface CatalogueEntry {
  /** Whether the command has the connection settings of a client. */
  readonly onCluster?: boolean;
  readonly summary: string;
  load(): Promise<{ command(): Command }>;
}

type Commands = Readonly<Record<string, CatalogueEntry>>;

/** The commands by task, in the order of `quorate --help`. */
export const COMMAND_GROUPS: Readonly<Record<string, Commands>> = {
  "Get started": {
    dev: { summary: "run your app with a local store, and keep its jobs in sync", load: () => import("./commands/setup/dev.ts") },
    serve: { summary: "run a member (the server)", load: () => import("./commands/cluster/serve.ts") },
    init: { summary: "scaffold a new project", load: () => import("./commands/setup/init.ts") },
    app: {
      onCluster: true,
      summary: "give an app its own namespace and credentials",
      load: () => import("./commands/auth/app.ts"),
    },
  },
  "Jobs and queues": {
    jobs: { onCluster: true, summary: "pause and resume all jobs of a store", load: () => import("./commands/recipes/jobs.ts") },
    queue: { onCluster: true, summary: "send, receive and count messages of a queue", load: () => import("./commands/recipes/queue.ts") },
    target: {
      onCluster: true,
      summary: "push the messages of a queue to a URL or a service",
      load: () => import("./commands/recipes/target.ts"),
    },
    schedule: { onCluster: true, summary: "add a message to a queue at set times", load: () => import("./commands/recipes/schedule.ts") },
    subscription: {
      onCluster: true,
      summary: "add a message to a queue for each change of keys, a topic or a service",
      load: () => import("./commands/recipes/subscription.ts"),
    },
  },
  Keys: {
    put: { onCluster: true, summary: "write a key", load: () => import("./commands/keys/put.ts") },
    get: { onCluster: true, summary: "read a key or a range of keys", load: () => import("./commands/keys/get.ts") },
    del: { onCluster: true, summary: "delete a key or a range of keys", load: () => import("./commands/keys/del.ts") },
    txn: { onCluster: true, summary: "run several operations as one transaction", load: () => import("./commands/keys/txn.ts") },
    watch: {
      onCluster: true,
      summary: "print changes as they happen, or run a command for each",
      load: () => import("./commands/keys/watch.ts"),
    },
    lease: {
      onCluster: true,
      summary: "grant, renew and revoke leases, which delete their keys when they expire",
      load: () => import("./commands/keys/lease.ts"),
    },
  },
  "Locks, services and configuration": {
    lock: { onCluster: true, summary: "hold a lock while a command runs", load: () => import("./commands/recipes/lock.ts") },
    elect: {
      onCluster: true,
      summary: "hold leadership while a command runs, or observe the leaders",
      load: () => import("./commands/recipes/elect.ts"),
    },
    service: {
      onCluster: true,
      summary: "register, list, watch and remove instances of services",
      load: () => import("./commands/recipes/service.ts"),
    },
    config: {
      onCluster: true,
      summary: "read, publish and watch configuration values",
      load: () => import("./commands/recipes/config.ts"),
    },
    render: {
      onCluster: true,
      summary: "write files from services, configuration and keys, and keep them up to date",
      load: () => import("./commands/recipes/render.ts"),
    },
    run: {
      onCluster: true,
      summary: "run a program with configuration as environment variables, and restart it after changes",
      load: () => import("./commands/recipes/run.ts"),
    },
  },
  History: {
    history: { onCluster: true, summary: "show who has changed a key, and when", load: () => import("./commands/keys/history.ts") },
    diff: {
      onCluster: true,
      summary: "show which keys have changed, and who changed them",
      load: () => import("./commands/keys/diff.ts"),
    },
    timeline: {
      onCluster: true,
      summary: "show what happened: leaders, members, locks, configuration, queues",
      load: () => import("./commands/keys/timeline.ts"),
    },
    undo: { onCluster: true, summary: "restore keys to an earlier state", load: () => import("./commands/keys/undo.ts") },
    compact: { onCluster: true, summary: "delete the history before a revision", load: () => import("./commands/keys/compact.ts") },
  },
  "Access control": {
    auth: { onCluster: true, summary: "turn authentication on and off", load: () => import("./commands/auth/auth.ts") },
    user: { onCluster: true, summary: "manage users, their passwords and roles", load: () => import("./commands/auth/user.ts") },
    role: { onCluster: true, summary: "manage roles and their permissions on keys", load: () => import("./commands/auth/role.ts") },
    token: {
      onCluster: true,
      summary: "create tokens that are limited to certain keys or locks and expire",
      load: () => import("./commands/auth/token.ts"),
    },
  },
  Monitoring: {
    doctor: {
      onCluster: true,
      summary: "check quorum, members, namespaces, services, jobs, backups, disk, certificates, addresses and clocks",
      load: () => import("./commands/cluster/doctor.ts"),
    },
    top: {
      onCluster: true,
      summary: "show role, writes per second and replication lag of each member",
      load: () => import("./commands/cluster/top.ts"),
    },
    endpoint: { onCluster: true, summary: "show the status and health of members", load: () => import("./commands/cluster/endpoint.ts") },
    alarm: {
      onCluster: true,
      summary: "list and clear the alarms of the cluster: NOSPACE, CORRUPT",
      load: () => import("./commands/cluster/alarm.ts"),
    },
    bench: {
      onCluster: true,
      summary: "measure throughput and latency with a simple load",
      load: () => import("./commands/cluster/bench.ts"),
    },
  },
  "Cluster administration": {
    member: {
      onCluster: true,
      summary: "list, add, promote, update and remove members of the cluster",
      load: () => import("./commands/cluster/member.ts"),
    },
    "move-leader": {
      onCluster: true,
      summary: "transfer leadership to another member",
      load: () => import("./commands/cluster/move-leader.ts"),
    },
    namespace: {
      onCluster: true,
      summary: "list, create, limit, restore and delete namespaces, which are separate stores in one cluster",
      load: () => import("./commands/cluster/namespace.ts"),
    },
    defrag: { onCluster: true, summary: "free the disk space of compacted history", load: () => import("./commands/cluster/defrag.ts") },
  },
  "Backup and migration": {
    snapshot: { onCluster: true, summary: "save, verify and restore backups", load: () => import("./commands/cluster/snapshot.ts") },
    export: {
      onCluster: true,
      summary: "print all keys and values of one revision as JSON lines",
      load: () => import("./commands/keys/export.ts"),
    },
    import: {
      onCluster: true,
      summary: "write keys and values from a file or standard input",
      load: () => import("./commands/cluster/import.ts"),
    },
    mirror: {
      onCluster: true,
      summary: "copy keys to another store continuously, and switch over to it",
      load: () => import("./commands/cluster/mirror.ts"),
    },
  },
  "Command line": {
    context: {
      onCluster: true,
      summary: "save addresses, users and certificates of clusters under names",
      load: () => import("./commands/setup/context.ts"),
    },
    completion: { summary: "print a completion script for bash, zsh or fish", load: () => import("./commands/setup/completion.ts") },
  },
};

/** All commands by name. */
export const CATALOGUE: Commands = Object.fromEntries(Object.values(COMMAND_GROUPS).flatMap((group) => Object.entries(group)));

/** `quorate namespace`: administers the namespaces of a cluster or of a Worker. */
import type { Command } from "commander";
import { failuresText } from "../../../../diagnosis/incident.ts";
import type { DeletedNamespace, ListedNamespace, NamespaceStatus } from "../../../../core/api/admin/namespace-admin.ts";
import { isNamespaceName } from "../../../../core/api/http/choose-namespace.ts";
import type { LimitName } from "../../../../core/store/namespace-limits.ts";
import { parseSize, sizeAdvice } from "../../../config/size.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { allNamespaces, namespaceIn, servesAdmin } from "../../../connection/namespaces.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import type { Printer } from "../../output/printer.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { restoreCommand } from "./namespace-restore.ts";

/** By the field of the API, which is also commander's name for the flag. */
const LIMITS: Readonly<Record<LimitName, readonly [flag: string, value: string, description: string]>> = {
  quotaBytes: ["--quota-bytes", "SIZE", "space for keys, values and history, in bytes or such as 64MiB"],
  maxLeases: ["--max-leases", "N", "number of leases, which locks, sessions and keys with a TTL use"],
  maxWatches: ["--max-watches", "N", "number of open watches on each member"],
  requestsPerSecond: ["--requests-per-second", "N", "rate of requests to each member"],
};

type LimitFlags = { readonly [name in LimitName]?: string };

export function command(): Command {
  const group = newCommand("namespace", "list, create, limit, restore and delete namespaces, which are separate stores in one cluster", [
    "namespace list -w table",
    "namespace create orders --quota-bytes 64MiB",
    "namespace show orders",
    "namespace limit orders --max-watches 500 --requests-per-second none",
    "namespace restore orders backup.snap --dry-run",
    "namespace restore orders s3://backups/prod --identity key.txt --overwrite",
    "namespace delete orders --yes",
  ]);
  group.withNotes(`
These commands need an administrator of the default store. For a Worker, pass its ADMIN_TOKEN with --token.
To work inside a namespace, add /ns/NAME to --endpoints of any other command.`);
  group.addCommand(listCommand());
  group.addCommand(changeCommand("create", "create a namespace, with or without limits"));
  group.addCommand(showCommand());
  group.addCommand(changeCommand("limit", "change the limits of a namespace; the value none removes one"));
  group.addCommand(restoreCommand());
  group.addCommand(deleteCommand());
  return group;
}

function listCommand(): Command {
  return onCluster(newCommand("list", "list the namespaces, and what has failed in them"), async ({ cluster, print }) => {
    await checkEndpoints(cluster);
    const namespaces = await allNamespaces(cluster, undefined, { withFailures: true });
    const columns = ["name", "since", "keys", "bytesInUse", "quotaBytes", "leases"] as const satisfies (keyof ListedNamespace)[];
    print.show({
      simple: () => {
        // Scripts read the names from standard output.
        for (const { name, failures = {} } of namespaces) {
          const text = failuresText(failures);
          if (text !== "") printError(`Warning: ${name}: ${text}`);
        }
        return namespaces.map(({ name }) => `${name}\n`).join("");
      },
      json: () => ({ namespaces }),
      table: () => ({
        heads: ["NAME", "CREATED", "KEYS", "BYTES", "QUOTA", "LEASES", "FAILURES"],
        rows: namespaces.map((one) => [
          ...columns.map((column) => String(one[column] ?? "")),
          one.failures === undefined ? "not checked" : failuresText(one.failures) || "none",
        ]),
      }),
    });
  });
}

function showCommand(): Command {
  const command = newCommand("show", "show what a namespace uses, and its limits");
  command.argument("<name>", "name of the namespace");
  return onCluster(command, async ({ cluster, print }, [name]) => show(print, await cluster.v1("GET", await pathOf(cluster, name!))));
}

function changeCommand(verb: "create" | "limit", description: string): Command {
  const command = newCommand(verb, description);
  command.argument("<name>", "name of the namespace");
  for (const [flag, value, text] of Object.values(LIMITS)) command.option(`${flag} <${value}>`, text);
  return onCluster<LimitFlags>(command, async ({ cluster, print }, [name], flags) => {
    const given = (Object.keys(LIMITS) as LimitName[]).filter((limit) => flags[limit] !== undefined);
    if (verb === "limit" && given.length === 0) {
      const all = Object.values(LIMITS).map(([flag]) => flag);
      throw new CommandError(`give at least one of ${all.join(", ")}`, EXIT.usage);
    }
    const limits = Object.fromEntries(given.map((limit) => [limit, limitOf(limit, flags[limit]!)]));
    const path = `${await pathOf(cluster, name!)}?only=${verb === "create" ? "create" : "update"}`;
    show(print, await cluster.v1("PUT", path, limits));
  });
}

function deleteCommand(): Command {
  const command = newCommand("delete", "delete a namespace with its keys, history, leases and users");
  command.argument("<name>", "name of the namespace").option("--yes", "confirm the deletion, which cannot be undone");
  return onCluster<{ readonly yes?: true }>(command, async ({ cluster, print }, [name], { yes }) => {
    const path = await pathOf(cluster, name!);
    if (yes !== true) {
      const { keys, leases } = await cluster.v1<NamespaceStatus>("GET", path);
      throw new CommandError(`nothing was deleted: add --yes to delete namespace ${name} (keys: ${keys}, leases: ${leases})`, EXIT.usage);
    }
    const deleted = await cluster.v1<DeletedNamespace>("DELETE", path);
    print.show({ simple: () => `namespace ${deleted.name} deleted at revision ${deleted.revision}\n`, json: () => deleted });
  });
}

function limitOf(limit: LimitName, text: string): number | null {
  if (text === "none") return null;
  const isSize = limit === "quotaBytes";
  const value = /^[0-9]+$/.test(text) ? Number(text) : isSize ? parseSize(text) : undefined;
  if (value !== undefined) return Math.floor(value);
  const advice = isSize ? (sizeAdvice(text) ?? "expected a size such as 64MiB, or none") : "expected a whole number, or none";
  throw new CommandError(`${LIMITS[limit][0]} is ${JSON.stringify(text)}; ${advice}`, EXIT.usage);
}

/** Checks the name and the endpoints. @returns the path of the namespace in the admin API */
/** The path of a namespace in the admin API, after checking its name and the endpoints. */
export async function pathOf(cluster: Cluster, name: string): Promise<string> {
  if (!isNamespaceName(name)) {
    const rule = 'must have 1 to 63 characters of a-z, 0-9 and "-", not beginning or ending with "-"';
    throw new CommandError(`namespace ${JSON.stringify(name)} ${rule}`, EXIT.usage);
  }
  await checkEndpoints(cluster);
  return `/admin/namespaces/${name}`;
}

async function checkEndpoints(cluster: Cluster): Promise<void> {
  const within = cluster.settings.endpoints.map(namespaceIn).find((name) => name !== undefined);
  if (within !== undefined)
    throw new CommandError(`namespaces are administered from the default store: remove /ns/${within} from --endpoints`, EXIT.usage);
  if (!(await servesAdmin(cluster)))
    throw new CommandError("this endpoint cannot administer namespaces: it is etcd, or the host name of one namespace");
}

function show(print: Printer, status: NamespaceStatus): void {
  const { limits, problems } = status;
  const of = (used: number, limit: number | null): string => (limit === null ? String(used) : `${used} of ${limit}`);
  const lines = [
    ["namespace", status.name],
    ["revision", status.revision],
    ["keys", status.keys],
    ["bytes", of(status.bytesInUse, status.quotaBytes)],
    ["leases", of(status.countedLeases ?? status.leases, limits.maxLeases)],
    ["watches", of(status.watches, limits.maxWatches)],
    ["request rate", limits.requestsPerSecond === null ? "unlimited" : `up to ${limits.requestsPerSecond} per second`],
    ["authentication", status.authEnabled ? "on" : "off"],
    ...problems.map((problem) => ["problem", problem]),
  ];
  print.show({ simple: () => lines.map(([label, value]) => `${`${label}:`.padEnd(16)}${value}\n`).join(""), json: () => status });
}

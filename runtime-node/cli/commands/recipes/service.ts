/** `quorate service`: registers, lists, watches and removes instances of services. */
import type { Command } from "commander";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { type Catalogue, authorityOf } from "../../../../core/discovery/instances.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { listAllServices } from "../../../../client/operations/listings.ts";
import { registerService } from "../../../../client/registry/services.ts";
import { deregister, readEntryKey } from "../../../../core/recipes/registry/entry-operations.ts";
import { entryIn } from "../../../../core/recipes/registry/registry.ts";
import { deleteOp, modifiedAt, oneKey, txnOf } from "../../../../core/recipes/requests.ts";
import { commit } from "../../../../core/recipes/retry.ts";
import {
  type Instance,
  STATUSES,
  type ServiceStatus,
  WEIGHT_MAX,
  listServices,
  matchesFilter,
  servicePrefix,
  watchServices,
} from "../../../../core/recipes/registry/services.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { shutdownSignal } from "./hold-command.ts";
import { holdSeconds } from "./hold-flags.ts";
import { lineOf } from "../keys/past.ts";
import type { Shown } from "../../output/printer.ts";
import { type CheckFlags, checkOf, withCheckFlags } from "./service-check.ts";
import { problemLines, readRecords, removeAllExpired, removeExpired } from "./service-expired.ts";
import { maintenance, printMarks } from "./service-maintenance.ts";
import { requireCommand, retire } from "./service-statements.ts";

export function command(): Command {
  const group = newCommand("service", "register, list, watch and remove instances of services", [
    "service register web web-1 10.0.0.1 --port 8080 --tag blue   # until ctrl-C",
    "service register db main 10.0.0.2 --port 5432 --check tcp://10.0.0.2:5432",
    "service list web --status passing",
    "service watch web",
    "service maintenance web web-1   # out of traffic, until --off",
    "service require web --min 2   # an outage even if nobody asks for it",
    "service remove web web-1",
    "service remove web   # retire it: no outage, whoever asks for it",
    "service remove --expired   # all services with only expired instances and no callers",
  ]);
  for (const part of [register(), list(), watch(), maintenance(), requireCommand(), remove()]) group.addCommand(part);
  return group;
}

interface RegisterFlags extends CheckFlags {
  readonly port?: string;
  readonly zone?: string;
  readonly weight?: string;
  readonly tag?: readonly string[];
  readonly ttl: string;
}

const collect = (one: string, before: readonly string[] | undefined): readonly string[] => [...(before ?? []), one];

const NOTES = `
If this process is killed and started again, it replaces its former registration at once. A process that finds that another one has registered
the same ID ends with exit code 1.

Without --check, the instance is passing as long as this command runs, even if the program at its address has stopped. The store refuses
a check of a host that its --service-check-hosts does not allow.`;

function register(): Command {
  const command = newCommand("register", "register an instance as long as this command runs")
    .argument("<name>", "name of the service")
    .argument("<id>", "ID of the instance, unique within the service")
    .argument("<address>", "host name or IP address of the instance");
  command.option("--port <N>", "port of the instance").option("--zone <TEXT>", "zone or region of the instance");
  command.option("--weight <N>", "share of the load, relative to the others (default: 1)");
  command
    .option("--tag <TEXT>", "tag of the instance; can be repeated", collect)
    .option("--ttl <SECONDS>", "seconds after which the instance is removed if this process dies", "15");
  withCheckFlags(command);
  command.withNotes(NOTES);
  return onCluster<RegisterFlags>(command, async ({ cluster, print, hintAtNamespaces }, [name, id, address], flags) => {
    const { port, zone, weight, tag, ttl } = flags;
    const shutdown = shutdownSignal();
    const info = {
      address: address!,
      ...(port === undefined ? {} : { port: wholeOf(port, "--port") }),
      ...(weight === undefined ? {} : { weight: weightOf(weight) }),
      zone,
      tags: tag,
      check: checkOf(flags),
    };
    const registration = await registerService(cluster.client(), name!, id!, info, { ttl: holdSeconds(ttl) });
    print.write(`${name}/${id} is registered\n`);
    hintAtNamespaces();
    printOutages();
    const alive = setInterval(() => {}, 60_000);
    const { signal } = registration;
    await new Promise<void>((resolve) => {
      for (const end of [shutdown, signal]) {
        if (end.aborted) resolve();
        end.addEventListener("abort", () => resolve());
      }
    });
    clearInterval(alive);
    await registration.leave();
    if (signal.aborted) throw new CommandError(whyLost(`${name}/${id}`, signal.reason));
  });
}

function whyLost(instance: string, reason: unknown): string {
  if (!isQuorateError(reason) || reason.reason !== "conflict") return `${instance} is no longer registered: ${(reason as Error).message}`;
  return `${instance} has been registered again by another process, which replaces this one. If both should run, give each its own ID`;
}

/** @throws CommandError */
function weightOf(text: string): number {
  const weight = Number(text);
  if (text.trim() !== "" && weight >= 0 && weight <= WEIGHT_MAX) return weight;
  throw new CommandError(`--weight is ${JSON.stringify(text)}; expected a number from 0 to ${WEIGHT_MAX}`, EXIT.usage);
}

const REMOVE_NOTES = `
This needs the grant services:NAME:register, but not the secret of the instance. A process that keeps its instance registered adds it again.
To take a running instance out of traffic, use "quorate service maintenance".

Without an ID, the service is retired: it is not reported as down, even if it is required or callers ask for it, until an instance registers
again. Its expired instances are removed, so callers that have kept using them stop. A service is not retired while it has an instance that is
not draining. It then only loses its expired ones.

--expired removes the expired instances of every service that has no registered one, except those that are down or have lost one within five
minutes. It retires none. It names the services that you may not change, and then exits with 1.`;

function remove(): Command {
  const command = newCommand("remove", "remove an instance, such as an old deployment, or retire a service")
    .argument("[name]", "name of the service")
    .argument("[id]", "ID of the instance (default: retire the service)")
    .option("--expired", "remove all services that have only expired instances and no callers");
  command.withNotes(REMOVE_NOTES);
  return onCluster<{ readonly expired?: boolean }>(command, async (run, [name, id], { expired = false }) => {
    if (expired === (name !== undefined)) throw new CommandError("give either the name of a service or --expired", EXIT.usage);
    if (name === undefined) return removeAllExpired(run);
    const prefix = servicePrefix(name);
    if (id === undefined) return retire(run, name);
    const { cluster, print } = run;
    const client = cluster.client();
    const target = { prefix, id };
    const { kv } = await readEntryKey(client, target);
    if (kv === undefined) return removeExpired(run, name, id);
    // An instance that was written as a plain key may share its lease with other keys, so that lease must not be revoked.
    const isPlainKey = entryIn(target.prefix, kv)?.value["owner"] === undefined;
    if (isPlainKey) await commit(client, txnOf([modifiedAt(kv.key, kv.modRevision)], [deleteOp(oneKey(kv.key))]));
    else await deregister(client, target, kv.lease);
    if ((await readEntryKey(client, target)).kv !== undefined)
      throw new CommandError(`${name}/${id} has been registered again. Stop its process, or use "quorate service maintenance"`);
    print.write(`${name}/${id} is removed\n`);
    process.stderr.write('If its process is running, it registers again. To keep it out of traffic, use "quorate service maintenance"\n');
  });
}

interface FilterFlags {
  readonly status?: string;
  readonly tag?: string;
  readonly zone?: string;
}

function filterOf({ status, tag, zone }: FilterFlags) {
  if (status !== undefined && !STATUSES.includes(status as ServiceStatus)) {
    throw new CommandError(`--status is ${JSON.stringify(status)}; expected one of ${STATUSES.join(", ")}`, EXIT.usage);
  }
  return { status: status as ServiceStatus | undefined, tag, zone };
}

const withFilter = (command: Command): Command =>
  command
    .option("--status <STATUS>", `only instances with this status: ${STATUSES.join(", ")}`)
    .option("--tag <TEXT>", "only instances with this tag")
    .option("--zone <TEXT>", "only instances in this zone");

const HEADS = ["ID", "ADDRESS", "STATUS", "TAGS", "WEIGHT", "VERSION"];

const rowOf = (one: Instance): readonly string[] => [
  lineOf(one.id),
  lineOf(one.port === undefined ? one.address : authorityOf(one)),
  one.status,
  one.tags.join(","),
  String(one.weight),
  one.version ? lineOf(one.version) : "",
];

/** @param columns how many of them the format `simple` has */
const linesOf = (rows: readonly (readonly string[])[], columns: number): Bytes =>
  utf8Encode(rows.map((row) => `${row.slice(0, columns).join(" ")}\n`).join(""));

function shown(instances: readonly Instance[]): Shown {
  const rows = instances.map(rowOf);
  return { simple: () => linesOf(rows, 3), json: () => instances, table: () => ({ heads: HEADS, rows }), isEmpty: rows.length === 0 };
}

function shownByService(services: Catalogue): Shown {
  const rows = [...services].flatMap(([name, instances]) => instances.map((one) => [lineOf(name), ...rowOf(one)]));
  return {
    simple: () => linesOf(rows, 4),
    json: () => Object.fromEntries(services),
    table: () => ({ heads: ["SERVICE", ...HEADS], rows }),
    isEmpty: rows.length === 0,
  };
}

const LIST_NOTES = `
With -w table, the list also has the tags, weight and version of each instance.

Standard error names the services without a usable instance. Such a service is down if it is required or callers keep asking for it, and a
loop that lists it by its name is a caller too. It also names the required services. Retirements, and instances that expired over an hour ago or
whose end was expected, are only mentioned if you give the name.`;

function list(): Command {
  const command = newCommand("list", "list the instances of a service, or of all");
  command.argument("[name]", "name of the service (default: all services)").withNotes(LIST_NOTES);
  return onCluster<FilterFlags>(withFilter(command), async ({ cluster, print }, [name], flags) => {
    const client = cluster.client();
    const filter = filterOf(flags);
    // Whether a service is down does not depend on the filter.
    const all =
      name === undefined ? (await listAllServices(client)).services : new Map([[name, (await listServices(client, name)).instances]]);
    const matching = [...all].map(([service, instances]) => [service, instances.filter((one) => matchesFilter(filter, one))] as const);
    print.show(
      name === undefined ? shownByService(new Map(matching.filter(([, instances]) => instances.length > 0))) : shown(matching[0]![1]),
    );
    await printMarks(client, name, name === undefined ? all.keys() : []);
    // On standard error, because scripts read the rows.
    for (const line of problemLines(all, await readRecords(cluster), name)) printError(line);
  });
}

function watch(): Command {
  const command = withFilter(
    newCommand("watch", "print the instances of a service now and after each change").argument("<name>", "name of the service"),
  );
  return onCluster<FilterFlags>(command, async ({ cluster, print }, [name], flags) => {
    const signal = shutdownSignal();
    printOutages();
    for await (const { instances } of watchServices(cluster.client(), name!, filterOf(flags), { signal })) {
      print.show(shown(instances));
      if (print.format === "simple") print.write("\n");
    }
  });
}

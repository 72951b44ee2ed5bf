/** `quorate mirror`: continuously copies keys to another store, until a cut-over to that store. */
import { type Command, Option } from "commander";
import type { ListedNamespace } from "../../../../core/api/admin/namespace-admin.ts";
import { RESUME_COMMAND } from "../../../../core/leader/restore-keys.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { type ClientSettings, readClientSettings } from "../../../connection/client-settings.ts";
import { Cluster } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { cutOver } from "../../mirror/cut-over.ts";
import { Mirror } from "../../mirror/mirror.ts";
import { recordsAt } from "../../mirror/progress-record.ts";
import { Side } from "../../mirror/side.ts";
import type { Printer } from "../../output/printer.ts";
import { Progress } from "../../output/progress.ts";
import { clusterNamespaces, endpointsFlag, namesOf, omittedNamespaces, requireOneStore } from "../../whole-cluster.ts";

const PAUSE_NOTE =
  "Note: the schedules, subscriptions, push targets and health checks of the destination are paused until the cut-over. " +
  `To resume them without one, stop the mirror and run at the destination: ${RESUME_COMMAND}`;

interface MirrorFlags {
  readonly prefix: string;
  readonly destPrefix?: string;
  readonly destUser?: string;
  readonly destPassword?: string;
  readonly destToken?: string;
  readonly destCacert?: string;
  readonly destCert?: string;
  readonly destKey?: string;
  readonly overwrite?: boolean;
  readonly cutOver?: boolean;
  readonly allowLowerRevision?: boolean;
  readonly freezeNamespaces?: boolean;
  readonly thaw?: boolean;
  readonly status?: boolean;
}

export function command(): Command {
  const command = newCommand("mirror", "copy keys to another store continuously, and switch over to it", [
    "mirror --endpoints old:2379 new:2379",
    "mirror --endpoints etcd:2379 https://store.example/ns/app --prefix app/ --dest-prefix ''",
    "mirror --endpoints old:2379 new:2379 --status",
    "mirror --endpoints old:2379 new:2379 --cut-over",
  ]);
  command.argument("<destination>", "endpoints of the destination, separated by commas; the source is --endpoints");
  command.addOption(new Option("--prefix <TEXT>", "only keys that start with this text").default("", "all keys"));
  command.option("--dest-prefix <TEXT>", "prefix that replaces --prefix at the destination (default: the same prefix)");
  command.option("--dest-user <NAME[:PASSWORD]>", "user at the destination");
  command.option("--dest-password <TEXT>", "password, if it is not in --dest-user");
  command.addOption(new Option("--dest-token <TEXT>", "token, instead of a user").env("QUORATE_DEST_TOKEN"));
  command.option("--dest-cacert <FILE>", "authorities (PEM) of the destination");
  command.option("--dest-cert <FILE>", "client certificate (PEM)");
  command.option("--dest-key <FILE>", "private key (PEM) of --dest-cert");
  command.option("--overwrite", "change and delete keys of the destination");
  command.option("--status", "print the progress, and exit");
  command.option("--cut-over", "replace the source by the destination, and exit");
  command.option("--allow-lower-revision", "also cut over to a lower revision");
  command.option("--freeze-namespaces", "also cut over a default store whose namespaces have not moved");
  command.addOption(new Option("--thaw", "allow writes to the source again, and exit").conflicts("cutOver"));
  command.withNotes(
    "You can stop the command at any time and start it again: its progress is stored in the destination. " +
      "A mirror copies one store: if the source has namespaces, run one for each /ns/NAME, and cut over /ns/default last. See docs/operations/migrating.md.",
  );
  return onCluster<MirrorFlags>(command, async ({ cluster, print, settings }, [destination], flags) => {
    const ended = new AbortController();
    const end = (): void => ended.abort();
    process.once("SIGINT", end).once("SIGTERM", end);
    const destCluster = await Cluster.open(destinationOf(destination!, settings, flags));
    try {
      if (flags.thaw !== true && flags.status !== true) await checkNamespaces(cluster, flags);
      const source = await Side.open(cluster);
      if (flags.thaw === true) {
        await source.thaw();
        print.write("the source accepts writes again\n");
        const frozen = (await omittedNamespaces(cluster)).filter(isFrozen);
        if (frozen.length > 0) printError(`Note: ${namesOf(frozen)} must be thawed separately, with ${endpointsFlag(cluster, "NAME")}`);
        return;
      }
      const dest = await Side.open(destCluster);
      if (flags.status === true) return await status(source, dest, print);
      printOutages();
      const progress = new Progress("changes copied");
      const { prefix, destPrefix = prefix, overwrite = false } = flags;
      const mirror = new Mirror(source, dest, {
        prefix,
        destPrefix,
        overwrite,
        onProgress: (_, changes) => progress.add(changes),
        onPause: () => {
          if (flags.cutOver !== true) printError(PAUSE_NOTE);
        },
      });
      await mirror.open(ended.signal);
      for (const warning of await mirror.overwriteWarnings(ended.signal)) printError(warning);
      if (flags.cutOver === true) await cut(mirror, flags, print, ended.signal);
      else await mirror.run(ended.signal);
      if (flags.cutOver === true) return;
      const { phase, revision } = mirror.progress.last!;
      print.write(`${progress.end()} changes copied; ${phase} at revision ${revision} of the source\n`);
    } finally {
      destCluster.close();
      process.off("SIGINT", end).off("SIGTERM", end);
    }
  });
}

const isFrozen = ({ alarms = [] }: ListedNamespace): boolean => alarms.some(({ alarm }) => alarm === "corrupt");

/** Refuses to leave namespaces of the source behind unnoticed. @throws CommandError */
async function checkNamespaces(source: Cluster, { prefix, cutOver: isCutOver, freezeNamespaces }: MirrorFlags): Promise<void> {
  if (prefix === "") await requireOneStore(source, "mirror", "Cut over the default store last. Nothing was copied");
  if (isCutOver !== true || freezeNamespaces === true) return;
  // The alarm that freezes the default store stops the whole cluster.
  const live = (await clusterNamespaces(source)).filter((one) => !isFrozen(one));
  if (live.length === 0) return;
  throw new CommandError(
    `a cut-over of the default store would also stop all writes to ${namesOf(live)}, which this mirror does not copy. ` +
      `Cut over each of them first with ${endpointsFlag(source, "NAME")}, or allow this with --freeze-namespaces. Nothing was changed`,
  );
}

async function cut(
  mirror: Mirror,
  { prefix, allowLowerRevision = false }: MirrorFlags,
  print: Printer,
  signal: AbortSignal,
): Promise<void> {
  try {
    const done = await cutOver(mirror, { allowLowerRevision, allLeases: prefix === "" }, signal);
    print.write(
      `copied ${done.keys} keys and ${done.leases} leases as of revision ${done.sourceRevision} of the source, ` +
        `which no longer accepts writes (alarm CORRUPT; --thaw clears it); the destination is at revision ${done.destRevision}\nsha256 ${done.hash}\n`,
    );
    for (const warning of done.warnings) printError(warning);
  } catch (error) {
    console.error("The cut-over did not complete. Run it again, or use --thaw to abandon it and allow writes to the source.");
    throw error;
  }
}

async function status(source: Side, dest: Side, print: Printer): Promise<void> {
  const records = (await recordsAt(dest)).filter((one) => one.source === source.id);
  if (records.length === 0) throw new CommandError("there is no mirror from this source to the destination", EXIT.failed);
  const now = await source.revision(undefined);
  for (const { prefix, destPrefix, phase, revision } of records) {
    print.write(
      `${JSON.stringify(prefix)} to ${JSON.stringify(destPrefix)}: ${phase}, at revision ${revision} of the source, whose latest is ${now}\n`,
    );
  }
}

/** Connection settings of the destination. Passwords and certificates of the source are never sent there. */
function destinationOf(endpoints: string, { commandTimeoutMs }: ClientSettings, flags: MirrorFlags): ClientSettings {
  const { destUser, destPassword, destToken, destCacert, destCert, destKey } = flags;
  const given = { endpoints, user: destUser, password: destPassword, token: destToken, cacert: destCacert, cert: destCert, key: destKey };
  return { ...readClientSettings(given, {}), commandTimeoutMs };
}

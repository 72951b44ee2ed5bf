/** `quorate alarm`: lists and clears the alarms of the cluster, including those of its namespaces. */
import type { Command } from "commander";
import type { ListedNamespace } from "../../../../core/api/admin/namespace-admin.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster, Header } from "../../../connection/cluster.ts";
import { headerFields } from "../../output/messages.ts";
import { CommandError } from "../../../exit-codes.ts";
import type { FieldLine } from "../../output/printer.ts";
import { endpointsFlag, inNamespace, namesOf, omittedNamespaces } from "../../whole-cluster.ts";

interface AlarmMessage {
  readonly memberID?: string;
  readonly alarm?: string;
  /** Not part of etcd's message. */
  readonly namespace?: string;
}

interface AlarmReply {
  readonly header?: Header;
  readonly alarms?: readonly AlarmMessage[];
}

export function command(): Command {
  const group = newCommand("alarm", "list and clear the alarms of the cluster: NOSPACE, CORRUPT", ["alarm list", "alarm disarm"]);
  group.withNotes("Both include the alarms of namespaces, unless the path of --endpoints selects one store, such as /ns/default.");
  group.addCommand(part("list", "list the alarms", false));
  group.addCommand(part("disarm", "clear all alarms, once their cause is fixed", true));
  return group;
}

const request = (store: Cluster, message: object): Promise<AlarmReply> => store.call("maintenance/alarm", message, { repeatable: true });

function part(name: string, description: string, disarms: boolean): Command {
  return onCluster(newCommand(name, description), async ({ cluster, print }) => {
    const own = await request(cluster, { action: "GET" });
    const alarmed = (await omittedNamespaces(cluster)).filter((one) => alarmsOf(one).length > 0);
    if (disarms) {
      checkMayDisarm(cluster, alarmed);
      // The default store comes first, because its alarm CORRUPT stops every command of a namespace.
      await disarm(cluster, own.alarms ?? []);
      for (const one of alarmed) await inNamespace(cluster, one.name, (store) => disarm(store, alarmsOf(one)));
    }
    const alarms = [...(own.alarms ?? []), ...alarmed.flatMap(alarmsOf)];
    print.show({
      simple: () => alarms.map(lineOf).join(""),
      json: () => (alarmed.length === 0 ? own : { ...own, alarms }),
      fields: () => [...headerFields(own.header), ...alarms.flatMap(fieldsOf)],
    });
  });
}

const alarmsOf = ({ name, alarms = [] }: ListedNamespace): AlarmMessage[] =>
  alarms.map(({ memberId, alarm }) => ({ memberID: memberId, alarm: alarm.toUpperCase(), namespace: name }));

/** An alarm is cleared by its member and type. */
async function disarm(store: Cluster, alarms: readonly AlarmMessage[]): Promise<void> {
  for (const { memberID = "0", alarm = "NONE" } of alarms) await request(store, { action: "DEACTIVATE", memberID, alarm });
}

/** @throws CommandError if an alarm is in a namespace where the caller's credentials are not valid */
function checkMayDisarm(cluster: Cluster, alarmed: readonly ListedNamespace[]): void {
  const closed = alarmed.filter(({ authEnabled }) => authEnabled === true);
  if (closed.length === 0) return;
  throw new CommandError(
    `no alarm was cleared, because only its own administrators can clear those of ${namesOf(closed)}. ` +
      `Run the command for each store with ${endpointsFlag(cluster, "NAME")}, where the default store is named default`,
  );
}

const lineOf = ({ memberID = "0", alarm = "NONE", namespace }: AlarmMessage): string =>
  `memberID:${memberID} alarm:${alarm} ${namespace === undefined ? "" : `namespace:${namespace} `}\n`;

const fieldsOf = ({ memberID = "0", alarm = "NONE", namespace }: AlarmMessage): FieldLine[] => [
  ["MemberID", memberID],
  ["AlarmType", alarm],
  ...(namespace === undefined ? [] : [["Namespace", JSON.stringify(namespace)] as FieldLine]),
];

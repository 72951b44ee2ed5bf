/** `quorate alarm`: lists and clears the alarms of the cluster. */
import type { Command } from "commander";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Header } from "./cluster.ts";
import { headerFields } from "../../connection/messages.ts";
import type { FieldLine } from "../../output/printer.ts";

interface AlarmReply {
  readonly header?: Header;
  readonly alarms?: readonly { readonly memberID?: string; readonly alarm?: string }[];
}

export function command(): Command {
  const group = newCommand("alarm", "list and clear the alarms of the cluster: NOSPACE, CORRUPT", ["alarm list", "alarm disarm"]);
  group.addCommand(part("list", "list the alarms", "GET"));
  group.addCommand(part("disarm", "clear all alarms, once their cause is fixed", "DEACTIVATE"));
  return group;
}

function part(name: string, description: string, action: string): Command {
  return onCluster(newCommand(name, description), async ({ cluster, print }) => {
    const request = async (message: object): Promise<AlarmReply> => cluster.call("maintenance/alarm", message, { repeatable: true });
    const found = await request({ action: "GET" });
    // An alarm is cleared by its member and type.
    if (action === "DEACTIVATE")
      for (const { memberID = "0", alarm = "NONE" } of found.alarms ?? []) await request({ action, memberID, alarm });
    const { header, alarms = [] } = found;
    print.show({
      simple: () => alarms.map(({ memberID = "0", alarm = "NONE" }) => `memberID:${memberID} alarm:${alarm} \n`).join(""),
      json: () => found,
      fields: () => [
        ...headerFields(header),
        ...alarms.flatMap(({ memberID = "0", alarm = "NONE" }): FieldLine[] => [
          ["MemberID", memberID],
          ["AlarmType", alarm],
        ]),
      ],
    });
  });
}

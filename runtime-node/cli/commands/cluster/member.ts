/** `quorate member`: lists and changes the members of the cluster. */
import type { Command } from "commander";
import { printError } from "../../../visible-text.ts";
import { hexOf, idOf, newCommand, onCluster } from "../../client-command.ts";
import type { Cluster, MemberMessage, MembersReply } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { listMembers } from "../../../connection/each-endpoint.ts";
import { headerFields } from "../../output/messages.ts";
import type { FieldLine, Shown } from "../../output/printer.ts";
import { startAdvice, startCommand } from "../../start-command.ts";

/** Description of the argument `<id>`. */
const MEMBER = "hexadecimal ID or name of the member";

export function command(): Command {
  const group = newCommand("member", "list, add, promote, update and remove members of the cluster", [
    "member list -w table",
    "member add node-4 --peer-urls=http://10.0.0.4:2380 --learner",
    "member promote node-4",
    "member remove 8e9e05c52164694d",
  ]);
  for (const part of [list(), add(), promote(), update(), remove()]) group.addCommand(part);
  return group;
}

const rowOf = ({ ID, name = "", peerURLs = [], clientURLs = [], isLearner = false }: MemberMessage): string[] => [
  hexOf(ID),
  // A member has no name until it has started for the first time.
  name === "" ? "unstarted" : "started",
  name,
  peerURLs.join(","),
  clientURLs.join(","),
  String(isLearner),
];

function list(): Command {
  return onCluster(newCommand("list", "list the members"), async ({ cluster, print }) => {
    const reply = await listMembers(cluster);
    const members = reply.members ?? [];
    print.show({
      simple: () => Buffer.from(members.map((member) => `${rowOf(member).join(", ")}\n`).join("")).toString("latin1"),
      json: () => reply,
      fields: () => [...headerFields(reply.header), ...members.flatMap(memberFields)],
      table: () => ({ heads: ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"], rows: members.map(rowOf) }),
    });
  });
}

function memberFields({ ID = "0", name = "", peerURLs = [], clientURLs = [], isLearner = false }: MemberMessage): FieldLine[] {
  return [
    ["ID", ID],
    ["Name", JSON.stringify(name)],
    ...peerURLs.map((url): FieldLine => ["PeerURL", JSON.stringify(url)]),
    ...clientURLs.map((url): FieldLine => ["ClientURL", JSON.stringify(url)]),
    ["IsLearner", String(isLearner)],
    ["", ""],
  ];
}

function peerUrlsOf(given: string | undefined): string[] {
  if (given === undefined) throw new CommandError("member peer urls not provided", EXIT.usage);
  return given.split(",").map((url) => url.trim());
}

/** One line in the format `simple`, the whole reply in the others. */
const changed = (reply: MembersReply, line: string): Shown => ({
  simple: () => `${line}\n`,
  json: () => reply,
  fields: () => [...headerFields(reply.header), ...(reply.member === undefined ? [] : memberFields(reply.member))],
});

/**
 * Finds a member by its hexadecimal ID or its name.
 * @returns its ID, in decimal digits @throws CommandError if it is neither, or if several members have the name
 */
export async function memberId(cluster: Cluster, given: string, what = "member ID arg"): Promise<string> {
  const { members = [] } = await cluster.call<MembersReply>("cluster/member/list", {}, { repeatable: true });
  if (members.some(({ ID }) => hexOf(ID) === given.toLowerCase())) return idOf(given, what);
  const [named, other] = members.filter(({ name }) => name === given);
  if (other !== undefined) throw new CommandError(`several members are named ${given}; use the member's ID instead`, EXIT.usage);
  return named?.ID ?? idOf(given, what);
}

const clusterOf = ({ header }: MembersReply): string => `cluster ${hexOf(header?.cluster_id)}`;

function add(): Command {
  const command = newCommand("add", "add a member, before it is started").argument("<name>", "name of the new member");
  command.option("--peer-urls <URLS>", "URLs at which others reach it, separated by commas (required)");
  command.option("--learner", "no vote until it is promoted");
  return onCluster<{ peerUrls?: string; learner?: boolean }>(command, async ({ cluster, print }, [name], { peerUrls, learner = false }) => {
    const urls = peerUrlsOf(peerUrls);
    const reply = await cluster.call<MembersReply>("cluster/member/add", { peerURLs: urls, isLearner: learner });
    const id = reply.member?.ID;
    const nameOf = (one: MemberMessage): string => (one.ID === id ? name! : (one.name ?? ""));
    const all = (reply.members ?? []).flatMap((one) => (one.peerURLs ?? []).map((url) => `${nameOf(one)}=${url}`));
    const lines = [
      `Member ${hexOf(id)} added to ${clusterOf(reply)}`,
      "",
      `ETCD_NAME="${name}"`,
      `ETCD_INITIAL_CLUSTER="${all.join(",")}"`,
      `ETCD_INITIAL_ADVERTISE_PEER_URLS="${urls.join(",")}"`,
      'ETCD_INITIAL_CLUSTER_STATE="existing"',
    ];
    print.show(changed(reply, Buffer.from(lines.join("\n")).toString("latin1")));
    const others = (reply.members ?? [])
      .filter((one) => one.ID !== id && (one.name ?? "") !== "") // members that have not started have no name
      .map((one) => ({ name: one.name!, peerUrls: one.peerURLs ?? [], clientUrls: one.clientURLs ?? [] }));
    printError("Start the new member on its machine, with an empty data directory:\n");
    printError(`  ${startCommand(name!, reply.member?.peerURLs ?? urls, others)}\n`);
    for (const advice of startAdvice(urls, others)) printError(advice);
  });
}

function promote(): Command {
  const command = newCommand("promote", "turn a learner into a voting member").argument("<id>", MEMBER);
  return onCluster(command, async ({ cluster, print }, [id]) => {
    const ID = await memberId(cluster, id!);
    const reply = await cluster.call<MembersReply>("cluster/member/promote", { ID });
    print.show(changed(reply, `Member ${hexOf(ID)} promoted in ${clusterOf(reply)}`));
  });
}

function update(): Command {
  const command = newCommand("update", "change the peer URLs of a member")
    .argument("<id>", MEMBER)
    .option("--peer-urls <URLS>", "URLs at which others reach it, separated by commas (required)");
  return onCluster<{ peerUrls?: string }>(command, async ({ cluster, print }, [id], { peerUrls }) => {
    const ID = await memberId(cluster, id!);
    const reply = await cluster.call<MembersReply>("cluster/member/update", { ID, peerURLs: peerUrlsOf(peerUrls) });
    print.show(changed(reply, `Member ${hexOf(ID)} updated in ${clusterOf(reply)}`));
  });
}

function remove(): Command {
  const command = newCommand("remove", "remove a member").argument("<id>", MEMBER);
  return onCluster(command, async ({ cluster, print }, [id]) => {
    const ID = await memberId(cluster, id!);
    const reply = await cluster.call<MembersReply>("cluster/member/remove", { ID });
    print.show(changed(reply, `Member ${hexOf(ID)} removed from ${clusterOf(reply)}`));
  });
}

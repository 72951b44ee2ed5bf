/** `quorate role`: manages roles, which grant permissions on ranges of keys and on recipes. */
import type { Command } from "commander";
import { type Bytes, prefixEnd } from "../../../../core/bytes/bytes.ts";
import { entryOfPermission } from "../../../../core/tokens/role-entries.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Header } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { goQuote } from "../../output/go-quote.ts";
import { END, type RangeFlags, rangeOf } from "../keys/key-range.ts";
import { headerFields } from "../../output/messages.ts";
import { type FieldLine, type Shown, bytesOf } from "../../output/printer.ts";

interface Permission {
  readonly permType?: "READ" | "WRITE" | "READWRITE";
  readonly key?: string;
  readonly range_end?: string;
}

export interface RoleReply {
  readonly header?: Header;
  readonly perm?: readonly Permission[];
  readonly roles?: readonly string[];
}

export function command(): Command {
  const group = newCommand("role", "manage roles and their permissions on keys and recipes", [
    "role add reader",
    "role grant-permission reader read --prefix config/",
    "role grant reader queues:shop-*:read locks:deploy:read",
    "role get reader",
    "role revoke-permission reader --prefix config/",
  ]);
  for (const part of [add(), get(), list(), remove(), grant(), revoke(), grantEntries(), revokeEntries()]) group.addCommand(part);
  return group;
}

const text = (written: string): string => Buffer.from(`${written}\n`).toString("latin1");

/** Description of the arguments `<name>` and `<role>`. */
const ROLE = "name of the role";

const changed = (reply: RoleReply, line: string): Shown => ({
  simple: () => line,
  json: () => reply,
  fields: () => headerFields(reply.header),
});

/** A role and its permissions in the format `simple`, with a line end. */
export function roleLines(role: string, { perm = [] }: RoleReply): Bytes {
  const entryOf = ({ key, range_end }: Permission) => entryOfPermission({ key: bytesOf(key), end: bytesOf(range_end) });
  const entries = perm.flatMap((one) => entryOf(one) ?? []).map((entry) => text(`\t${entry}`));
  const recipes = entries.length === 0 ? "" : `Recipes:\n${entries.join("")}`;
  const of = (...types: readonly string[]): string =>
    perm
      .filter((one) => types.includes(one.permType ?? "READ") && entryOf(one) === undefined)
      .map((one) => `\t${rangeText(one)}\n`)
      .join("");
  return `${text(`Role ${role}`)}KV Read:\n${of("READ", "READWRITE")}KV Write:\n${of("WRITE", "READWRITE")}${recipes}` as Bytes;
}

function rangeText({ key, range_end }: Permission): string {
  const [from, to] = [bytesOf(key), bytesOf(range_end)];
  if (to === "") return from;
  const range = to === "\0" ? `[${from}, <open ended>` : `[${from}, ${to})`;
  return prefixEnd(from) === to ? `${range} (prefix ${from})` : range;
}

function add(): Command {
  return onCluster(newCommand("add", "add a role").argument("<name>", ROLE), async ({ cluster, print }, [name]) => {
    print.show(changed(await cluster.call<RoleReply>("auth/role/add", { name }), text(`Role ${name} created`)));
  });
}

function remove(): Command {
  return onCluster(newCommand("delete", "delete a role").argument("<name>", ROLE), async ({ cluster, print }, [role]) => {
    print.show(changed(await cluster.call<RoleReply>("auth/role/delete", { role }), text(`Role ${role} deleted`)));
  });
}

function get(): Command {
  return onCluster(newCommand("get", "print the permissions of a role").argument("<name>", ROLE), async ({ cluster, print }, [role]) => {
    const reply = await cluster.call<RoleReply>("auth/role/get", { role }, { repeatable: true });
    print.show({
      simple: () => roleLines(role!, reply),
      json: () => reply,
      fields: () => [
        ...headerFields(reply.header),
        ...(reply.perm ?? []).flatMap(({ permType = "READ", key, range_end }): FieldLine[] => [
          ["PermType", ` ${permType}`],
          ["Key", goQuote(bytesOf(key))],
          ["RangeEnd", goQuote(bytesOf(range_end))],
        ]),
      ],
    });
  });
}

function list(): Command {
  return onCluster(newCommand("list", "list all roles"), async ({ cluster, print }) => {
    const reply = await cluster.call<RoleReply>("auth/role/list", {}, { repeatable: true });
    const roles = reply.roles ?? [];
    print.show({
      simple: () => roles.map(text).join(""),
      json: () => reply,
      fields: () => [...headerFields(reply.header), ["Roles", roles.map((role) => JSON.stringify(role)).join(" ")]],
    });
  });
}

function withRange(command: Command): Command {
  command.argument("<key>", "key, or the start of the range").argument("[end]", END);
  command.option("--prefix", "all keys that start with the key");
  return command.option("--from-key", "all keys from this one on, in byte order");
}

function grant(): Command {
  const command = newCommand("grant-permission", "grant access to a key or a range")
    .argument("<role>", ROLE)
    .argument("<type>", "kind of access: read, write or readwrite");
  return onCluster<RangeFlags>(withRange(command), async ({ cluster, print }, [name, type, key, end], flags) => {
    const permType = type!.toUpperCase();
    if (!["READ", "WRITE", "READWRITE"].includes(permType)) throw new CommandError(`invalid permission type: ${type}`, EXIT.usage);
    const perm = { permType, ...rangeOf(key!, end, flags) };
    print.show(changed(await cluster.call<RoleReply>("auth/role/grant", { name, perm }), text(`Role ${name} updated`)));
  });
}

function revoke(): Command {
  const command = newCommand("revoke-permission", "revoke access to a key or a range").argument("<role>", ROLE);
  return onCluster<RangeFlags>(withRange(command), async ({ cluster, print }, [role, key, end], flags) => {
    const range = rangeOf(key!, end, flags);
    const reply = await cluster.call<RoleReply>("auth/role/revoke", { role, ...range });
    const to = bytesOf(range.range_end);
    const of = to === "" ? `key ${bytesOf(range.key)}` : `range [${bytesOf(range.key)}, ${to === "\0" ? "<open ended>" : `${to})`}`;
    print.show(changed(reply, `Permission of ${of} is revoked from role ${text(role!)}`));
  });
}

const grantEntries = (): Command => changeEntries("grant", "grant access to recipes, in the terms of scoped tokens");
const revokeEntries = (): Command => changeEntries("revoke", "revoke access to recipes");

function changeEntries(action: "grant" | "revoke", description: string): Command {
  const command = newCommand(action, description)
    .argument("<role>", ROLE)
    .argument("<entry...>", "KIND:NAME:VERBS, such as queues:shop-*:put,take");
  return onCluster(command, async ({ cluster, print }, [role, ...allow]) => {
    const reply = await cluster.v1<{ allow: string[] }>("POST", `/v1/roles/${encodeURIComponent(role!)}/${action}`, { allow });
    print.show({ simple: () => text(`Role ${role} updated`), json: () => reply });
  });
}

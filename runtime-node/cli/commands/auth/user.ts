/** `quorate user`: manages users, their passwords and roles. */
import type { Command } from "commander";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Header } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { headerFields } from "../../output/messages.ts";
import type { FieldLine, Shown } from "../../output/printer.ts";
import { readPassword } from "./password.ts";
import { promptPasswords } from "../../../connection/password-prompt.ts";
import { type RoleReply, roleLines } from "./role.ts";
import { warnOfStoppedJobs } from "./stopped-jobs.ts";

interface Reply {
  readonly header?: Header;
  readonly users?: readonly string[];
  readonly roles?: readonly string[];
}

interface ForceFlags {
  readonly force?: boolean;
}

interface PasswordFlags extends ForceFlags {
  readonly interactive?: boolean;
  readonly password?: boolean;
  readonly newUserPassword?: string;
}

/** Descriptions of the arguments `<name>`, `<user>` and `<role>`. */
const USER = "name of the user";
const ROLE = "name of the role";

export function command(): Command {
  const group = newCommand("user", "manage users, their passwords and roles", [
    "user add ann:secret",
    "user add ann --interactive=false < password.txt",
    "user grant-role ann reader",
    "user get ann --detail",
  ]);
  for (const part of [add(), get(), list(), remove(), passwd(), grantRole(), revokeRole()]) group.addCommand(part);
  return group;
}

const text = (written: string): string => Buffer.from(`${written}\n`).toString("latin1");

export const changed = (reply: Reply, line: string): Shown => ({
  simple: () => text(line),
  json: () => reply,
  fields: () => headerFields(reply.header),
});

/** Reads a new password: prompts for it twice, or reads it from standard input. @throws CommandError */
async function newPassword(name: string, interactive: boolean): Promise<string> {
  if (!interactive) return readPassword();
  const otherwise =
    "cannot prompt for a password without a terminal: use NAME:PASSWORD, or --interactive=false to read it from standard input";
  const [typed, again] = await promptPasswords([`Password of ${name}`, `Type password of ${name} again for confirmation`], otherwise);
  if (typed !== again) throw new CommandError("the passwords do not match", EXIT.usage);
  return typed!;
}

const FORCE_PASSWORD = "in an app, store the password although it works only once the app has its own logins";

const forcing = ({ force = false }: ForceFlags) => ({ headers: force ? { "quorate-force": "true" } : {} });

function add(): Command {
  const command = newCommand("add", "add a user").argument("<name[:password]>", "name of the user, with or without the password");
  command.option("--interactive", "prompt for the password", true).option("--no-interactive", "read the password from standard input");
  command.option("--no-password", "sign in only with a client certificate");
  command.option("--new-user-password <TEXT>", "password of the new user").option("--force", FORCE_PASSWORD);
  return onCluster<PasswordFlags>(command, async ({ cluster, print }, [given], flags) => {
    const colon = given!.indexOf(":");
    const whole = flags.password === false || flags.newUserPassword !== undefined || colon < 0;
    const name = whole ? given! : given!.slice(0, colon);
    if (name === "") throw new CommandError("empty user name is not allowed.", EXIT.usage);
    const typed = async (): Promise<string> => (colon < 0 ? newPassword(name, flags.interactive !== false) : given!.slice(colon + 1));
    const password = flags.password === false ? "" : (flags.newUserPassword ?? (await typed()));
    const reply = await cluster.call<Reply>(
      "auth/user/add",
      { name, password, options: { no_password: flags.password === false } },
      forcing(flags),
    );
    print.show(changed(reply, `User ${name} created`));
  });
}

function get(): Command {
  const command = newCommand("get", "print the roles of a user")
    .argument("<name>", USER)
    .option("--detail", "also print the permissions of each role");
  return onCluster<{ detail?: boolean }>(command, async ({ cluster, print }, [name], { detail = false }) => {
    const reply = await cluster.call<Reply>("auth/user/get", { name }, { repeatable: true });
    const roles = reply.roles ?? [];
    if (!detail)
      return print.show({
        simple: () => text(`User: ${name}\nRoles:${roles.map((role) => ` ${role}`).join("")}`),
        json: () => reply,
        fields: () => [...headerFields(reply.header), ...roles.map((role): FieldLine => ["Roles", JSON.stringify(role)])],
      });
    print.write(text(`User: ${name}`));
    for (const role of roles) {
      print.write("\n");
      print.write(roleLines(role, await cluster.call<RoleReply>("auth/role/get", { role }, { repeatable: true })));
    }
  });
}

function list(): Command {
  return onCluster(newCommand("list", "list all users"), async ({ cluster, print }) => {
    const reply = await cluster.call<Reply>("auth/user/list", {}, { repeatable: true });
    const { header, users = [] } = reply;
    print.show({
      simple: () => users.map(text).join(""),
      json: () => reply,
      fields: () => [...headerFields(header), ...users.map((user): FieldLine => ["Users", JSON.stringify(user)])],
    });
  });
}

function remove(): Command {
  const command = newCommand("delete", "delete a user").argument("<name>", USER);
  command.option("--force", "delete the user even if that stops an app");
  command.withNotes(`
This revokes all tokens that the user has or has issued. If an app or its jobs run on one of them, the command changes nothing, and names
the app.`);
  return onCluster<ForceFlags>(command, async ({ cluster, print }, [name], flags) => {
    print.show(changed(await cluster.call<Reply>("auth/user/delete", { name }, forcing(flags)), `User ${name} deleted`));
    await warnOfStoppedJobs(cluster);
  });
}

function passwd(): Command {
  const command = newCommand("passwd", "change the password of a user, and end the tokens that the user has made for themselves").argument(
    "<name>",
    USER,
  );
  command.option("--interactive", "prompt for the password", true).option("--no-interactive", "read the password from standard input");
  command.option("--force", FORCE_PASSWORD);
  return onCluster<PasswordFlags>(command, async ({ cluster, print }, [name], flags) => {
    const password = await newPassword(name!, flags.interactive !== false);
    print.show(changed(await cluster.call<Reply>("auth/user/changepw", { name, password }, forcing(flags)), "Password updated"));
  });
}

function grantRole(): Command {
  const command = newCommand("grant-role", "grant a role to a user").argument("<user>", USER).argument("<role>", ROLE);
  return onCluster(command, async ({ cluster, print }, [user, role]) => {
    print.show(changed(await cluster.call<Reply>("auth/user/grant", { user, role }), `Role ${role} is granted to user ${user}`));
  });
}

function revokeRole(): Command {
  const command = newCommand("revoke-role", "revoke a role from a user").argument("<user>", USER).argument("<role>", ROLE);
  return onCluster(command, async ({ cluster, print }, [name, role]) => {
    print.show(changed(await cluster.call<Reply>("auth/user/revoke", { name, role }), `Role ${role} is revoked from user ${name}`));
  });
}
